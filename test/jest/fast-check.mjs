/** fast-check as the suites import it: a property without a seed of its own uses METAD_SEED. */
import fc from 'fast-check';

fc.configureGlobal({ seed: Number(process.env.METAD_SEED ?? 1) });

const FIRST_SURROGATE = 0xd800;
const SURROGATES = 0x800;

/**
 * Generates the same characters as the unit `binary`, which is every code point except the
 * surrogates. That unit first builds a map of them all, which takes a second or two in each suite.
 */
const anyCharacter = fc.nat({ max: 0x10ffff - SURROGATES }).map(
  (index) => String.fromCodePoint(index < FIRST_SURROGATE ? index : index + SURROGATES),
  (character) => {
    if (!/^\P{Surrogate}$/u.test(character)) throw new Error('the text is not one character');
    const codePoint = character.codePointAt(0);
    return codePoint < FIRST_SURROGATE ? codePoint : codePoint - SURROGATES;
  },
);

const withFastUnit = (arbitrary, option) => (options) =>
  arbitrary(options?.[option] === 'binary' ? { ...options, [option]: anyCharacter } : options);

export const string = withFastUnit(fc.string, 'unit');
export const json = withFastUnit(fc.json, 'stringUnit');

export * from 'fast-check';
export default { ...fc, string, json };
