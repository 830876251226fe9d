import { Injectable } from '@nestjs/common';
import { MetadError } from '@metad/contract';
import { writesSecrets } from '@metad/kinds/rules';
import { KnownKinds } from '../consensus/state/known-kinds.js';
import { CommandSealing } from '../secrets/command-sealing.js';
import { FieldKeyStore } from '../secrets/field-key-store.js';
import type { InFlightCommand } from './in-flight-command.js';
import { WorkQueue } from './admission/work-queue.js';

/** A request of this size or more passes the `WorkQueue`, so that sealing it cannot slow other namespaces. */
const costlyBytes = 8 * 1024;
/** The `WorkQueue` counts one unit of work for this many bytes, which is one block of the key wrap. */
const bytesPerUnit = 8;

/** Replaces the clear values of secret fields in the body of a client's command. */
@Injectable()
export class CommandSealer {
  constructor(
    private readonly kinds: KnownKinds,
    private readonly keys: FieldKeyStore,
    private readonly workQueue: WorkQueue,
  ) {}

  /** Returns true if the command must pass the work queue before it is sealed. */
  isCostly({ bytes, command, envelope }: InFlightCommand): boolean {
    return bytes.length >= costlyBytes && writesSecrets(this.kinds.registry, command, envelope);
  }

  /** Throws INVALID_ARGUMENT, TOO_LARGE, or RULE_VIOLATED if this node lacks the active key. */
  seal(submission: InFlightCommand): void {
    const { registry } = this.kinds;
    const { namespace, command, envelope, request, bytes } = submission;
    if (!writesSecrets(registry, command, envelope)) return;
    submission.sealing ??= new CommandSealing(this.keys);
    const startedAt = performance.now();
    try {
      const sealed = submission.sealing.seal(registry, namespace, command, envelope);
      if (sealed !== envelope) submission.body = request.replaceBody({ ...sealed });
    } finally {
      if (bytes.length >= costlyBytes) {
        const [units, ms] = [bytes.length / bytesPerUnit, performance.now() - startedAt];
        this.workQueue.record({ namespace, units, bytes: bytes.length, ms });
      }
    }
  }

  /** Rethrows `error`, unless the command may be a retry whose first attempt was sealed with another key. */
  switchKeyOrRethrow({ sealing }: InFlightCommand, error: unknown): void {
    const isReused = error instanceof MetadError && error.code === 'COMMAND_ID_REUSED';
    if (!isReused || !sealing?.tryAnotherKey()) throw error;
  }
}
