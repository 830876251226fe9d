import { connect, errors, type NatsConnection } from '@nats-io/transport-node';
import type { CommandWarning } from '@metad/contract';
import { openBrokerConnection } from '@metad/foundation';
import type { WireConnection } from '@metad/wire';
import type { OpenConnectionOptions } from './connection-options.js';
import { DeferredConnection } from './deferred-connection.js';
import { natsOptionsOf } from './nats-options.js';

/** A NATS connection that the client opened and must close. */
export interface ClosableNatsConnection extends WireConnection {
  close(): Promise<void>;
}

/** Connects to NATS. After the first success, the connection reconnects indefinitely. */
export async function openConnection(
  options: OpenConnectionOptions,
  onWarning: (warning: CommandWarning) => void,
): Promise<ClosableNatsConnection> {
  const natsOptions = natsOptionsOf(options, onWarning);
  const open = (): Promise<NatsConnection> => openBrokerConnection(connect, natsOptions);
  if (options.waitForConnection !== false) return open();
  try {
    return await open();
  } catch (error) {
    // Do not retry in the background if the options are invalid, because every attempt would fail.
    if (error instanceof errors.InvalidArgumentError) throw error;
    return new DeferredConnection(open, error);
  }
}
