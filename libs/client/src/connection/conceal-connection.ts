import type { WireConnection } from '@metad/wire';

/**
 * Returns a connection that refers to the given one only through closures. A NATS connection and each of its
 * subscriptions have the credentials in ordinary properties, which a logger would find in any object that
 * refers to them.
 */
export function concealConnection(connection: WireConnection): WireConnection {
  return {
    publish: (subject, payload, options) => connection.publish(subject, payload, options),
    subscribe: (subject, options) => {
      const subscription = connection.subscribe(subject, options);
      return { unsubscribe: () => subscription.unsubscribe() };
    },
    isClosed: () => connection.isClosed(),
    status: () => connection.status(),
    get isUp() {
      return connection.isUp ?? true;
    },
    get failure() {
      return connection.failure;
    },
    get info() {
      return connection.info;
    },
  };
}
