// The kinds and the read models of the simulation. Every write of a disk has a size of its own.
import 'reflect-metadata';
import { EventsHandler } from '@nestjs/cqrs';
import { Column, Entity, PrimaryColumn } from 'typeorm';
import { eventsOf } from '@metad/client/cqrs';
import { ReadModel } from '@metad/client/read-model';
import { parseKindDeclaration } from '@metad/kinds/rules';

export interface Disk {
  readonly gb: number;
  /** No two disks have the same slot. */
  readonly slot: number;
  /** A write names no price, so it gets the default. */
  readonly price: number;
  /** The `history` model rejects the write of such a disk. */
  readonly broken?: boolean;
}

/** The default with which the field `price` is added. */
export const firstPrice = 1;
/** The `records` model shows this price for a disk of a kind that has none. */
export const NO_PRICE = '$none';
export const REJECTED = 'the model rejects this change';

/**
 * Each revision adds a field. Every other one is computed, which rewrites the records. `price` is the
 * default of that field, if the kind has it.
 */
export function diskKind(revision = 0, price?: number) {
  const fields = {
    gb: { type: 'integer' },
    slot: { type: 'integer', optional: true },
    broken: { type: 'boolean', optional: true },
    ...(price !== undefined && { price: { type: 'integer', default: price } }),
  };
  for (let at = 1; at <= revision; at += 1) {
    const option = at % 2 === 0 ? { optional: true } : { from: `self.gb * ${at}` };
    fields[`added${at}`] = { type: 'integer', ...option };
  }
  return { kind: 'disk', about: 'Disks', key: ['name'], fields };
}

/** The models ignore this kind. */
export const noteKind = { ...diskKind(), kind: 'note', about: 'Notes' };

/**
 * The `history` model lists a disk's steps, each with a price: `@3$1` for its size at the base, `+5$1` for
 * a write, `~5$1` for the rewrite of a revision and `-5$1` for a deletion. The `records` model keeps only the last write.
 */
@Entity()
export class Trail {
  @PrimaryColumn('text') id: string;
  @Column('text') steps: string;
  @Column('integer', { nullable: true, unique: true }) slot: number | null;
}

/** A copy that SQL makes of a disk's trail after the writes for which `isCopied` holds. */
@Entity()
export class Copy {
  @PrimaryColumn('text') id: string;
  @Column('text') steps: string;
}

/** SQL must not see half of a swap, whose disks have the slots of earlier writes. */
export const isCopied = ({ gb, slot }: Disk): boolean => gb % 7 === 0 && slot === gb;

export const failsAtRewrite = ({ gb }: Disk, revision: number): boolean =>
  (gb + revision) % 4 === 0;

const stepOf = (sign: string, { gb, price = firstPrice }: Disk): string => `${sign}${gb}$${price}`;

/** Returns the sign of an event's step, or null for a rewrite that only stores a default. */
function signOf({ record, before }): string | null {
  if (record === null) return '-';
  if (record.data.gb !== before?.data.gb) {
    if (record.data.broken) throw new Error(REJECTED);
    return '+';
  }
  const added = Object.keys(record.data).find((name) => !(name in before.data));
  if (!added?.startsWith('added')) return null;
  if (failsAtRewrite(record.data, Number(added.slice(5)))) throw new Error(REJECTED);
  return '~';
}

const { DiskChanged, DiskDeleted }: any = eventsOf(parseKindDeclaration(diskKind(), []));
const COPY = `INSERT INTO copy SELECT id, steps FROM trail WHERE id = $1
  ON CONFLICT (id) DO UPDATE SET steps = excluded.steps`;
const options = { name: 'disks', version: 1, entities: [Trail, Copy] };

@ReadModel({ ...options, needs: 'history' })
@EventsHandler(DiskChanged, DiskDeleted)
class DiskHistory {
  /** `afterEvent` may throw. */
  constructor(private readonly afterEvent: (event: any) => unknown) {}

  async handle(event, tables) {
    const { id, record, before } = event.change;
    const sign = signOf(event.change);
    if (sign === null) return;
    const step = stepOf(sign, (record ?? before).data);
    const trail = await tables.get(Trail, { id });
    const steps = trail === null ? step : `${trail.steps} ${step}`;
    tables.put(Trail, { id, steps, slot: record?.data.slot ?? null });
    if (sign === '+' && isCopied(record.data)) await (await tables.manager()).query(COPY, [id]);
    await this.afterEvent(event);
  }

  onErased({ id }, tables) {
    tables.delete(Trail, { id });
    tables.delete(Copy, { id });
  }

  onBase({ id, data }, _horizon, tables) {
    tables.put(Trail, { id, steps: stepOf('@', data), slot: data.slot });
  }
}

@ReadModel({ ...options, needs: 'records' })
@EventsHandler(DiskChanged, DiskDeleted)
class DiskRecords {
  constructor(private readonly afterEvent: (event: any) => unknown) {}

  async handle(event, tables) {
    const { id, record } = event.change;
    if (record === null) tables.delete(Trail, { id });
    else {
      const { gb, price, slot } = record.data;
      const steps = price === undefined ? `+${gb}${NO_PRICE}` : stepOf('+', record.data);
      tables.put(Trail, { id, steps, slot });
    }
    await this.afterEvent(event);
  }
}

export const MODELS = { history: DiskHistory, records: DiskRecords };
export type Needs = keyof typeof MODELS;
