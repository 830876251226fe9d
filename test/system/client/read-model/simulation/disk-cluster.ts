// A cluster, and the commands that the simulation sends to it. The oracle receives each command's effects.
import { MemoryMetad } from '@metad/client/testing';
import { CommandOracle } from './command-oracle.js';
import { diskKind, firstPrice, noteKind, type Disk } from './disk-models.js';
import { disksAfter, type Effect } from './expected-rows.js';

export type Layout = 'gathered' | 'spread';

type NamedDisk = Omit<Disk, 'price'> & { readonly name: string };

/** The arguments of `diskKind`. */
interface KindState {
  readonly revision: number;
  readonly price?: number;
}

export class DiskCluster {
  readonly memory: MemoryMetad;
  readonly oracle: CommandOracle;
  /** The size of the latest write. */
  protected size = 0;
  protected kind: KindState = { revision: 0 };
  /** True until the model has settled after the kind may have gained the field `price`. */
  protected isPriceNew = false;
  protected readonly trace: string[] = [];
  private hasNote = false;
  private client: any;

  constructor(layout: Layout = 'gathered') {
    const gathered = layout === 'spread' ? 'none' : 'prod';
    this.memory = new MemoryMetad({
      kinds: [diskKind(), noteKind],
      partitions: 3,
      gathered,
      strictBatches: false,
    });
    this.oracle = new CommandOracle(this.memory);
  }

  /** Writes disks in one entry, and returns its position. The ids must share a partition. */
  put(...ids: string[]): Promise<string> {
    return this.write(
      ids.length === 1 ? 'command' : 'batch',
      ids.map((name) => this.newDisk(name)),
    );
  }

  /** Writes disks of any partitions in a transaction. The `history` model rejects the one named `broken`. */
  transact(ids: string[], broken?: string): Promise<string> {
    const disks = ids.map((name) => this.newDisk(name, name === broken ? { broken: true } : {}));
    return this.write('transaction', disks);
  }

  /** Gives two disks new slots, so that no skip or gap can leave a duplicate, and then swaps them. */
  async swap(one: string, other: string, between: (position: string) => unknown): Promise<string> {
    const [first, second] = [this.newDisk(one), this.newDisk(other)];
    await between(await this.write('transaction', [first, second]));
    const swapped = [
      this.newDisk(one, { slot: second.slot }),
      this.newDisk(other, { slot: first.slot }),
    ];
    return this.write('transaction', swapped);
  }

  async putNote(): Promise<string> {
    this.hasNote = true;
    return (await this.client.command('PutNote', { name: 'note', gb: (this.size += 1) })).position;
  }

  async delete(name: string): Promise<void> {
    const disk = this.disks.get(name);
    if (disk === undefined) return;
    const send = () => this.client.command('DeleteDisk', { name });
    const { position } = await this.oracle.record<any>([{ type: 'delete', id: name, disk }], send);
    this.note(`delete ${name} at ${position}`);
  }

  async erase(id: string): Promise<void> {
    const effects = this.oracle.present.parts.flatMap((part) => part.effects);
    const own = effects.filter((effect) => effect.id === id);
    // A replay would omit a broken write, and so handle the others of its command, which the tables have skipped.
    if (own.length === 0 || own.some((one) => one.type === 'put' && one.disk.broken)) return;
    await this.delete(id);
    this.note(`erase ${id}`);
    await this.oracle.record([{ type: 'erase', id }], () =>
      this.memory.erase({ namespace: 'prod', kind: 'disk', id }),
    );
  }

  async eraseNamespace(): Promise<void> {
    for (const id of this.disks.keys()) await this.delete(id);
    if (this.hasNote) await this.client.command('DeleteNote', { name: 'note' });
    this.hasNote = false;
    this.note('erase the namespace');
    await this.oracle.eraseNamespace();
  }

  trim(): Promise<void> {
    this.note('trim');
    return this.oracle.trim();
  }

  changeKind(): Promise<void> {
    const revision = this.kind.revision + 1;
    const rewritten = revision % 2 === 1 ? [...this.disks] : [];
    const effects = rewritten.map(([id, disk]): Effect => ({
      type: 'rewrite',
      id,
      disk,
      revision,
    }));
    return this.applyKind({ ...this.kind, revision }, effects);
  }

  /** Adds the field `price`, or raises its default. Neither changes what any disk costs. */
  changeDefault(): Promise<void> {
    const { price = firstPrice - 1 } = this.kind;
    this.isPriceNew ||= price < firstPrice;
    return this.applyKind({ ...this.kind, price: price + 1 }, []);
  }

  /** Returns a function that restores the cluster to the present. */
  backup(): () => Promise<void> {
    const [restore, { kind, hasNote }] = [this.oracle.backup(), this];
    const name = `backup ${this.trace.length}`;
    this.note(name);
    return () => {
      this.note(`restore ${name}`);
      Object.assign(this, { kind, hasNote });
      return restore();
    };
  }

  protected async connect(): Promise<void> {
    this.client = await this.memory.client({ namespace: 'prod', onWarning() {} });
  }

  protected note(text: string): void {
    if (text !== this.trace.at(-1)) this.trace.push(text);
  }

  private get disks(): Map<string, Disk> {
    return disksAfter(this.oracle.present.parts);
  }

  private newDisk(name: string, fields: Partial<Disk> = {}): NamedDisk {
    this.size += 1;
    return { name, gb: this.size, slot: this.size, ...fields };
  }

  private async write(
    method: 'command' | 'batch' | 'transaction',
    disks: NamedDisk[],
  ): Promise<string> {
    const { price = firstPrice } = this.kind;
    // A command has one event for each record, with its last write.
    const last = [...new Map(disks.map((one) => [one.name, one])).values()];
    const effects = last.map((one): Effect => ({
      type: 'put',
      id: one.name,
      disk: { ...one, price },
    }));
    const { position } = await this.oracle.record<any>(effects, () =>
      method === 'command'
        ? this.client.command('PutDisk', disks[0])
        : this.client[method](disks.map((data) => ({ command: 'PutDisk', data }))),
    );
    this.note(`${method} ${JSON.stringify(disks)} at ${position}`);
    return position;
  }

  private applyKind(kind: KindState, effects: Effect[]): Promise<void> {
    this.note(`change the kind to ${JSON.stringify((this.kind = kind))}`);
    return this.oracle.record(effects, () =>
      this.memory.applyKind(diskKind(kind.revision, kind.price)),
    );
  }
}
