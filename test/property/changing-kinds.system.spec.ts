import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { MetadError } from '@metad/contract';
import { decideKindCommand, type KindDeclarationCommand } from '@metad/state-machine';
import { ActiveKinds, BUILT_IN_KINDS, type AppliedKindSet } from '@metad/kinds/rules';

// Partitions load kind declarations on demand, so each may start from a different generation, or
// from none after a restart. A partition that cannot load them stops on all nodes. Every accepted
// state must therefore load from any earlier generation, with the same result.

const runs = Number(process.env['METAD_PROPERTY_RUNS'] ?? 150) * 2;

const kind = fc.constantFrom('a', 'b', 'c');
const optional = <T>(...values: T[]) => fc.constantFrom(undefined, ...values);

const written = fc.record({
  kind,
  about: fc.constant('Whatever it is'),
  key: fc.constantFrom(['x'], ['x', 'y']),
  parent: fc.option(fc.record({ kind, by: fc.constant(['x']) }), { nil: undefined }),
  ttl: optional('optional'),
  plural: optional('as', 'ds'),
});

const command = fc.oneof(
  fc.record({ type: fc.constant('ApplyKind'), written }),
  fc.record({ type: fc.constant('RemoveKind'), kind, withRecords: fc.constant(false) }),
);

/**
 * Applies a kind command and returns the new state, or null if nothing changed. If an earlier
 * change is still pending, completes that change instead.
 */
function next(now: ActiveKinds, said: object): AppliedKindSet | null {
  const changing = now.applied.find((one) => one.next !== undefined);
  const { kind, generation: begun } = changing ?? {};
  const settle = { type: 'SettleKind', kind, generation: begun, refused: null };
  const plain = JSON.stringify(changing === undefined ? said : settle);
  try {
    const { generation, applied } = decideKindCommand(
      now,
      JSON.parse(plain) as KindDeclarationCommand,
    );
    return generation === now.generation ? null : { generation, applied };
  } catch (error) {
    if (error instanceof MetadError) return null;
    throw error;
  }
}

describe('applied kinds', () => {
  it('load to the same declarations from any earlier generation', () => {
    let changes = 0;
    const property = fc.property(
      fc.array(command, { minLength: 20, maxLength: 30 }),
      (commands) => {
        const past = [ActiveKinds.only(BUILT_IN_KINDS)];
        for (const one of commands) {
          const state = next(past.at(-1) as ActiveKinds, one);
          if (state === null) continue;
          changes += 1;
          const made = past.map((from) => from.following(state));
          for (const { applied, declarations } of made) {
            expect(applied).toEqual(state.applied);
            expect(declarations).toEqual(made[0]?.declarations);
          }
          past.push(made[0] as ActiveKinds);
        }
      },
    );
    fc.assert(property, { numRuns: runs });
    expect(changes).toBeGreaterThan(runs);
  });
});
