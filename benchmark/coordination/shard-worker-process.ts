import { MetadClient } from '@metad/client';
import { monotonicMs, type ShardEvent } from './shard-timeline.js';
import type { WorkerSettings } from './shard-workers.js';

/**
 * Entry point of a shard worker. The worker reports over IPC when it starts and stops serving a
 * shard. Any message from the parent makes the worker hand over its shards and exit.
 */
const { servers, namespace, ...options } = JSON.parse(process.argv[2] ?? '') as WorkerSettings;
const client = await MetadClient.connect({ servers, namespace });

const worker = client.shards(options, async ({ shard: { shardId }, fence, signal }) => {
  const report = (type: ShardEvent['type']): void => {
    const event: ShardEvent = {
      type,
      shardId,
      fence,
      instance: options.instance,
      at: monotonicMs(),
    };
    process.send?.(event);
  };
  report('start');
  signal.addEventListener('abort', () => report('stop'));
});

async function stop(): Promise<void> {
  await worker.close();
  await client.close();
  process.disconnect();
}

process.once('message', () => void stop());
process.once('disconnect', () => process.exit(0));
