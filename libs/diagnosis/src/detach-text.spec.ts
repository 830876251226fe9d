import { expect, it } from '@jest/globals';
import { detachText } from './detach-text.js';

// audit-event.spec.ts measures that the copy releases the original.

it.each(['', 'plain', 'größer ✓ 😀', 'half a pair: 😀'.slice(0, -1), '\u{feff}\0'])(
  'copies %j unchanged',
  (text) => expect(detachText(text)).toBe(text),
);
