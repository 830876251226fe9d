import type { MemoryNetwork } from '../../memory/memory-network.js';
import type { SenderMembershipCheckOptions, Transport } from '../../../transport/transport-port.js';
import type { SimulatedHost } from '../world/simulated-host.js';

/**
 * Creates an in-memory transport whose callbacks wait while the simulated process is paused, and
 * are dropped after it is killed.
 */
export function createSimulatedTransport(
  memoryNetwork: MemoryNetwork,
  host: SimulatedHost,
  membership: SenderMembershipCheckOptions,
): Transport {
  const inner = memoryNetwork.transport(host.name, membership);
  const { life } = host;
  const alive = (callback: () => void): void => {
    if (host.life === life) host.run(callback);
  };
  return {
    frameBytesMax: inner.frameBytesMax,
    listen: (handler) =>
      inner.listen((from, frame, respond) => alive(() => handler(from, frame, respond))),
    request: (to, frame, timeoutMs, onReply) => {
      inner.request(to, frame, timeoutMs, (failure, reply) => {
        alive(() => onReply(failure, reply));
      });
    },
    stats: () => inner.stats(),
    close: () => inner.close(),
  };
}
