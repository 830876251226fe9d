import { expect, it } from '@jest/globals';
import { parseLaunchOptions } from '../launch-options.js';
import { findLayoutHint, wantedLayout } from './wanted-layout.js';

const current = { partitions: 4, gathered: { prod: true } };

it.each([
  [[], {}, current, null],
  [['--partitions', '4'], { METAD_GATHERED_NAMESPACES: 'prod' }, current, null],
  [['--gather'], {}, { partitions: 4, gathered: { '*': true } }, 'add --change-layout'],
  [['--spread'], { METAD_GATHERED_NAMESPACES: 'prod' }, { partitions: 4 }, 'add --change-layout'],
  [['--partitions', '8'], {}, { ...current, partitions: 8 }, 'add --change-layout'],
  [[], { METAD_GATHERED_NAMESPACES: 'none' }, { partitions: 4 }, 'add --change-layout'],
  [[], { METAD_PARTITIONS: '2' }, current, 'add --partitions 2 --change-layout'],
])('changes only what %j and %j ask for, and names the flags', (args, env, wanted, hint) => {
  const options = parseLaunchOptions(args, env);
  expect(wantedLayout(current, options, env)).toEqual(wanted);
  expect(findLayoutHint(current, options, env)).toEqual(hint && expect.stringContaining(hint));
});
