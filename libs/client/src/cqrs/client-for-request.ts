import { WARN_ONCE } from '../client-core.js';
import type { MetadClient } from '../metad-client.js';
import { foreignSagaEvent } from './saga-input.js';

/**
 * Returns the client for the namespace of a command or query on Nest's buses. A request without a
 * namespace uses the client's own, with a warning if the program probably meant another.
 */
export function clientForRequest(
  client: MetadClient,
  way: 'command' | 'query',
  name: string,
  options: { readonly namespace?: string | undefined },
): MetadClient {
  const { namespace } = options;
  if (namespace !== undefined) return client.in(namespace);
  const warn = (cause: string): void =>
    client[WARN_ONCE]({
      code: 'IMPLICIT_NAMESPACE',
      message: `${name} is sent to the client's namespace ${client.namespace}, ${cause}`,
    });
  if (way === 'command' && foreignSagaEvent.getStore() !== undefined)
    warn(
      "although a saga sent it for an event of another namespace; set its option namespace, for example to the event's change.namespace",
    );
  else if ('namespace' in Object(options))
    warn('because its option namespace is undefined; give a name, or omit the option');
  return client;
}
