import { describe, expect, it } from '@jest/globals';
import { ActiveKinds, BUILT_IN_KINDS } from '@metad/kinds/rules';
import { decideKindCommand } from './system/kind-rules.js';
import { StateMachineHarness } from './testing/state-machine-harness.js';

const load = {
  kind: 'load',
  about: 'Load reports',
  key: ['host'],
  fields: { cpu: { type: 'number' } },
};
const silent = { ...load, history: false };

function harnessWith(written: typeof load) {
  const log = new StateMachineHarness(BUILT_IN_KINDS);
  log.level = 3;
  log.kinds({ type: 'ApplyKind', written });
  return log;
}

describe('a kind with history: false', () => {
  it('marks its changes from the entry at which the declaration takes effect', () => {
    const log = harnessWith(load);
    log.send('PutLoad', { host: 'a', cpu: 1 });
    log.kinds({ type: 'ApplyKind', written: silent });
    log.send('PutLoad', { host: 'a', cpu: 2 });
    log.send('AssignResource', { tenantId: 't', resourceId: 'r', node: 'n' });
    const marks = log.applied.flatMap(({ changes }) => changes.map((one) => one.hasNoHistory));
    expect(marks).toEqual([undefined, true, undefined]);
  });

  it('needs feature level 3', () => {
    const apply = { type: 'ApplyKind', written: silent } as const;
    expect(() => decideKindCommand(ActiveKinds.only(BUILT_IN_KINDS), apply, 2)).toThrow(
      /history of kind load/,
    );
  });

  it('cannot get its history back, even after it was removed', () => {
    const log = harnessWith(silent);
    const resume = () => log.kinds({ type: 'ApplyKind', written: load });
    expect(resume).toThrow(/history.* must stay false/);
    log.kinds({ type: 'RemoveKind', kind: 'load', withRecords: false });
    log.settleKinds();
    log.kinds({ type: 'ApplyKind', written: { ...load, kind: 'other' } });
    expect(log.machine.kinds.find('load')).toBeNull();
    expect(resume).toThrow(/history.* must stay false/);
    log.kinds({ type: 'ApplyKind', written: silent });
    expect(log.machine.kinds.find('load')).not.toBeNull();
  });
});
