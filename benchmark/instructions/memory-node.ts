import { mkdtempSync, rmSync } from 'node:fs';
import net from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { mock } from 'node:test';
import { realFileSystem, type FileSystem } from '@metad/raft';
import { systemClock } from '@metad/wire';
import { ManualClock } from '../../libs/client/src/testing/manual-clock.js';
import { SimulatedDisk } from '../../libs/raft/src/testing/simulated-disk.js';
import { serve } from '../../src/serve.js';
import type { MemoryBrokerSocket } from './memory-broker-socket.js';

/**
 * Starts the server in this process, as a cluster of one node without tables. Its broker is
 * `socket`, its disk is in memory, and its time passes only when the returned clock is advanced.
 */
export function startMemoryNode(socket: MemoryBrokerSocket, partitions: number): ManualClock {
  const clock = new ManualClock();
  const origin = Date.now() - clock.now();
  Object.assign(systemClock, {
    now: () => origin + clock.now(),
    monotonic: () => clock.monotonic(),
    after: clock.after.bind(clock),
  });
  // The timeouts and pings of the NATS client never fire.
  mock.timers.enable({ apis: ['setTimeout', 'setInterval'] });
  const disk = new SimulatedDisk({ clock, seed: 1, capacityBytes: 1024 ** 4 });
  for (const name of Object.keys(realFileSystem) as (keyof FileSystem)[]) {
    Object.assign(realFileSystem, { [name]: disk[name].bind(disk) });
  }
  // The audit log does not use `realFileSystem`.
  const directory = mkdtempSync(join(tmpdir(), 'metad-leader-'));
  process.on('exit', () => rmSync(directory, { recursive: true }));
  Object.assign(net, { createConnection: socket.connect });
  process.argv.splice(2, Infinity, 'serve');
  process.env = {
    NODE_ENV: 'production',
    METAD_NODE: 'n1',
    METAD_MEMBERS: 'n1',
    METAD_PARTITIONS: String(partitions),
    METAD_SNAPSHOT_ENTRIES: '100000000',
    METAD_DATA_DIR: directory,
    METAD_HTTP_HOST: '127.0.0.1',
    METAD_HTTP_PORT: '0',
    METAD_PROBE_PORT: '0',
    METAD_LOG_LEVEL: 'error',
    NATS_URL: 'nats://127.0.0.1:1',
    DATABASE_URL: '',
  };
  void serve().then(() => {
    throw new Error('the node has stopped');
  });
  return clock;
}
