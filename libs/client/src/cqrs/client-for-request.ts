import { invalidFieldError } from '@metad/contract';
import { omitOption } from '../copy.js';
import type { MetadClient } from '../metad-client.js';
import type { NamespaceOverride } from './classes.js';
import { foreignSagaEvent } from './saga-input.js';

/**
 * Returns the client for the namespace of a command or query on Nest's buses, and the options for that
 * client. A request without a namespace uses the client's own, unless the program may have meant another.
 */
export function clientForRequest<Options extends NamespaceOverride>(
  client: MetadClient,
  name: string,
  options: Options,
): { readonly client: MetadClient; readonly options: Omit<Options, 'namespace'> } {
  const { namespace } = options;
  if (namespace !== undefined)
    return { client: client.in(namespace), options: omitOption(options, 'namespace') };
  if ('namespace' in Object(options)) {
    const reason = `of ${name} is undefined; give a name, or omit the option to use the client's namespace`;
    throw invalidFieldError('namespace', reason);
  }
  if (foreignSagaEvent.getStore() !== undefined) {
    const reason = `of ${name} is required, because a saga sent it for an event of another namespace; pass the event's change.namespace, or the client's namespace ${client.namespace}`;
    throw invalidFieldError('namespace', reason);
  }
  return { client, options };
}
