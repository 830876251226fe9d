import { expect, it } from '@jest/globals';
import { ManualClock } from '@metad/client/testing';
import { MetadError } from '@metad/contract';
import { BUILT_IN_KINDS, validateCommand } from '@metad/kinds/rules';
import { StateMachineHarness } from '@metad/state-machine/testing';
import { KindsPropagator } from './kinds-propagator.js';

const open = { Open: { effect: 'create', event: 'Opened' } };
const kind = (name, commands) => ({ kind: name, about: 'A kind', key: ['name'], commands });

it('refuses a command until its partition knows that the name has passed to another kind', () => {
  const [newest, log] = [1, 2].map(() => new StateMachineHarness(BUILT_IN_KINDS));
  const apply = (harness, written) =>
    harness.kinds({ type: 'ApplyKind', written, dropEvents: ['Opened'] });
  for (const harness of [newest, log]) apply(harness, kind('shop', open));
  for (const written of [kind('shop', undefined), kind('site', open)]) apply(newest, written);
  const proposed = [];
  const propose = (_, entry) => {
    proposed.push(entry);
    return Promise.reject(new MetadError('OVERLOADED', 'too many entries are in flight'));
  };
  const now = newest.machine.kinds;
  const propagator = new KindsPropagator(
    { propose },
    { has: () => true, user: () => log.machine },
    { now },
    { cluster: () => ({ featureLevel: 10 }) },
    new ManualClock(),
  );
  const check = (command) => () =>
    propagator.checkCommandNames(
      1,
      validateCommand(now.registry, 'prod', command, { data: { name: 'a' } }, () => 1),
    );
  expect(check('PutShop')).not.toThrow();
  expect(check('PutSite')).not.toThrow();
  expect(check('Open')).toThrow('has not applied the latest change of kinds');
  log.commit(proposed[0]);
  expect(check('Open')).not.toThrow();
});
