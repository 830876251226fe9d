import { expect, it, jest } from '@jest/globals';
import { MetactlSession } from '../session/metactl-session.js';
import { showOrRaiseFeatureLevel } from './level.js';

it.each([
  [2, 4, false, ['warning', 'raise']],
  [3, 5, false, ['warning', 'raise']],
  [3, 4, true, ['warning']],
  [2, 3, false, ['raise']],
  [4, 5, false, ['raise']],
])(
  'warns only before it enables Transaction: level %i to %i, dry run %s',
  async (before, featureLevel, dryRun, expected) => {
    const steps: string[] = [];
    const note = (text: string) => /denies Batch.*Transaction/.test(text) && steps.push('warning');
    const admin = async (_node, _noun, operation, body) => {
      if (!body.dryRun) steps.push(operation);
      return { outcome: 'raised', before, featureLevel, brings: [] };
    };
    const session = { admin, printer: { format: 'json', note, value: () => undefined } };
    jest.spyOn(MetactlSession, 'run').mockImplementationOnce(async (_flags, use) => use(session));
    await showOrRaiseFeatureLevel.run([], { raise: true, noBackup: true, dryRun });
    expect(steps).toEqual(expected);
  },
);
