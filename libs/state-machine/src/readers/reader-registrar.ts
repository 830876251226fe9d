import {
  formatReaderInstance,
  MetadError,
  type ReaderForgetReply,
  type ReaderForgetRequest,
} from '@metad/contract';
import type { ReaderPorts, RegistrationReply, RegistrationRequest } from './reader-ports.js';
import { isModel, readerKeyOf, type Reader, type Registration } from './registration.js';

/** The leader remembers this many closed readers, and forgets the oldest. */
const closedMax = 16_384;

/** Adds and removes registrations on request. It runs on the leader of the namespace's partition. */
export class ReaderRegistrar {
  /** A node may still have the watch of a closed reader, and would otherwise register it again. */
  private readonly closed = new Set<string>();

  constructor(private readonly ports: Pick<ReaderPorts, 'readTable' | 'commit'>) {}

  /** Writes no entry if it only finds that readers are registered. */
  async update({
    namespace,
    register,
    unregister,
  }: RegistrationRequest): Promise<RegistrationReply> {
    const table = await this.ports.readTable(namespace);
    // A dropped read model may run again.
    for (const address of unregister.filter((one) => !isModel(one)))
      this.rememberClosed(`${namespace}/${readerKeyOf(address)}`);
    const isClosed = (reader: Reader): boolean =>
      this.closed.has(`${namespace}/${readerKeyOf(reader)}`);
    const closed = register.filter(isClosed).map(readerKeyOf);
    const lacking = register.filter((reader) => {
      const found = table.find(namespace, reader);
      return (found === null || found.isLapsed) && !isClosed(reader);
    });
    const fitting = lacking.filter((reader) => table.hasRoomFor(namespace, reader));
    // An absent reader is removed too, because its registration may be in flight.
    const registered = new Set(
      fitting.length + unregister.length === 0
        ? []
        : await this.ports.commit({ namespace, register: fitting, remove: unregister }),
    );
    return { closed, withoutRoom: lacking.map(readerKeyOf).filter((key) => !registered.has(key)) };
  }

  /** A reader with a bound only lapses, because it may serve until that bound has passed. */
  async forget({ namespace, reader, instance }: ReaderForgetRequest): Promise<ReaderForgetReply> {
    const isMeant = (one: Registration): boolean =>
      one.name === reader &&
      [undefined, one.instance, formatReaderInstance(one)].includes(instance);
    const found = (await this.ports.readTable(namespace)).list(namespace).filter(isMeant);
    if (found.length === 0) {
      const name = instance === undefined ? reader : `${reader} ${instance}`;
      throw new MetadError('NOT_FOUND', `namespace ${namespace} has no reader ${name}`);
    }
    const select = (hasBound: boolean) =>
      found
        .filter(({ maxStaleMs }) => (maxStaleMs !== undefined) === hasBound)
        .map(({ kind, id }) => ({ kind, id }));
    const [lapse, remove] = [select(true), select(false)];
    await this.ports.commit({ namespace, lapse, remove });
    return { removed: remove.length, lapsed: lapse.length };
  }

  private rememberClosed(key: string): void {
    const [oldest] = this.closed.add(key);
    if (this.closed.size > closedMax) this.closed.delete(oldest as string);
  }
}
