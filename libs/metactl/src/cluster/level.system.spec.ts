import { expect, it, jest } from '@jest/globals';
import { MetactlSession } from '../session/metactl-session.js';
import { showOrRaiseFeatureLevel } from './level.js';

it.each([
  [11, false, ['warning', 'raise']],
  [11, true, ['warning']],
  [10, false, []],
])(
  'names the tools to upgrade only before a raise: level 10 to %i, dry run %s',
  async (featureLevel, dryRun, expected) => {
    const steps: string[] = [];
    const note = (text: string) => /upgrade every program/.test(text) && steps.push('warning');
    const admin = async (_node, _noun, operation, body) => {
      if (!body.dryRun) steps.push(operation);
      return {
        outcome: featureLevel > 10 ? 'raised' : 'unchanged',
        before: 10,
        featureLevel,
        brings: [],
      };
    };
    const session = { admin, printer: { format: 'json', note, value: () => undefined } };
    jest.spyOn(MetactlSession, 'run').mockImplementationOnce(async (_flags, use) => use(session));
    await showOrRaiseFeatureLevel.run([], { raise: true, noBackup: true, dryRun });
    expect(steps).toEqual(expected);
  },
);
