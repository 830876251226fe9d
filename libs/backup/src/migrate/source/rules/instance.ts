import { hasSameJsonContent } from '@metad/eventsourcing';
import { change, reject, type Change, type KindRules } from './decision.js';

type Instance = { service: string; instanceId: string; tags?: string[]; metadata?: object };
type Command = { name: 'RegisterInstance' | 'DeregisterInstance'; data: Instance };

/** `RenewInstances` addresses several records, so `CommandExecution` implements it. */
export const INSTANCE_RULES: KindRules<Instance, Command> = {
  kind: 'instance',
  commands: ['RegisterInstance', 'DeregisterInstance'],
  keyFields: ['service', 'instanceId'],

  decide(value, { name, data }) {
    if (name === 'RegisterInstance') {
      const next = { ...data, tags: data.tags ?? [], metadata: data.metadata ?? {} };
      return hasSameJsonContent(value, next) ? 'renew' : change('InstanceRegistered', next, next);
    }
    if (value !== null) return remove('InstanceDeregistered', value);
    return reject('NOT_FOUND', 'instance-exists', 'there is no such instance; register it');
  },

  expire: (value) => remove('InstanceExpired', value),
};

const remove = (type: string, { service, instanceId }: Instance): Change =>
  change(type, { service, instanceId }, null);
