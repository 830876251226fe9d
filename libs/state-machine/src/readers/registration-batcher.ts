import { MetadError } from '@metad/contract';
import { SerialQueue } from '@metad/foundation';
import type { RegistrationReply, RegistrationRequest } from './reader-ports.js';
import type { Reader, ReaderAddress } from './registration.js';

const readersPerBatchMax = 200;
/** Maximum number of waiting batches of one namespace. Further requests fail with OVERLOADED. */
const batchesMax = 64;

interface Batch {
  readonly register: Reader[];
  readonly unregister: ReaderAddress[];
  readonly reply: Promise<RegistrationReply>;
}

interface NamespaceQueue {
  readonly batches: SerialQueue;
  /** The latest batch, until it is sent. */
  open: Batch | null;
}

/**
 * Sends a node's registrations to their leader, one batch per namespace at a time. A request never joins
 * a batch that has been sent, because the leader may have read its table before that request was made.
 */
export class RegistrationBatcher {
  private readonly queues = new Map<string, NamespaceQueue>();

  constructor(
    private readonly send: (request: RegistrationRequest) => Promise<RegistrationReply>,
  ) {}

  register(namespace: string, reader: Reader): Promise<RegistrationReply> {
    const batch = this.openBatchOf(namespace);
    batch.register.push(reader);
    return batch.reply;
  }

  async unregister(namespace: string, address: ReaderAddress): Promise<void> {
    const batch = this.openBatchOf(namespace);
    batch.unregister.push(address);
    await batch.reply;
  }

  private openBatchOf(namespace: string): Batch {
    const queue = this.queues.get(namespace) ?? { batches: new SerialQueue(), open: null };
    const { batches, open } = queue;
    if (open !== null && open.register.length + open.unregister.length < readersPerBatchMax)
      return open;
    if (batches.length >= batchesMax) {
      const max = batchesMax * readersPerBatchMax;
      const message = `${max} registrations of readers are already waiting for their leader`;
      throw new MetadError('OVERLOADED', message, { limit: 'registrations', max, namespace });
    }
    const send = async (): Promise<RegistrationReply> => {
      if (queue.open === batch) queue.open = null;
      try {
        return await this.send({
          namespace,
          register: batch.register,
          unregister: batch.unregister,
        });
      } finally {
        if (batches.length === 1) this.queues.delete(namespace);
      }
    };
    const batch: Batch = { register: [], unregister: [], reply: batches.run(send) };
    queue.open = batch;
    this.queues.set(namespace, queue);
    return batch;
  }
}
