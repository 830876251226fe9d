import { MetadError } from '@metad/contract';
import type { RegistrationReply, RegistrationRequest } from './reader-ports.js';
import type { Reader, ReaderAddress } from './registration.js';

const readersPerBatchMax = 200;
/** Maximum number of waiting batches of one namespace. Further requests fail with OVERLOADED. */
const batchesMax = 64;

interface Batch {
  readonly register: Reader[];
  readonly unregister: ReaderAddress[];
  readonly reply: Promise<RegistrationReply>;
  isSent: boolean;
}

/**
 * Sends a node's registrations to their leader, one batch per namespace at a time. A request never joins
 * a batch that has been sent, because the leader may have read its table before that request was made.
 */
export class RegistrationBatcher {
  private readonly queues = new Map<string, Batch[]>();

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
    const queue = this.queues.get(namespace) ?? [];
    const last = queue.at(-1);
    if (
      last?.isSent === false &&
      last.register.length + last.unregister.length < readersPerBatchMax
    )
      return last;
    if (queue.length >= batchesMax) {
      const max = batchesMax * readersPerBatchMax;
      const message = `${max} registrations of readers are already waiting for their leader`;
      throw new MetadError('OVERLOADED', message, { limit: 'registrations', max, namespace });
    }
    const send = async (): Promise<RegistrationReply> => {
      batch.isSent = true;
      try {
        return await this.send({
          namespace,
          register: batch.register,
          unregister: batch.unregister,
        });
      } finally {
        queue.shift();
        if (queue.length === 0) this.queues.delete(namespace);
      }
    };
    const reply = (last?.reply ?? Promise.resolve()).then(send, send);
    const batch: Batch = { register: [], unregister: [], reply, isSent: false };
    queue.push(batch);
    this.queues.set(namespace, queue);
    return batch;
  }
}
