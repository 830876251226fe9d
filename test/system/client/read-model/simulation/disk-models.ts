// The kinds and the read models of the simulation. Every write of a disk has a size of its own.
import 'reflect-metadata';
import { EventsHandler } from '@nestjs/cqrs';
import { Column, Entity, PrimaryColumn } from 'typeorm';
import { eventsOf } from '@metad/client/cqrs';
import { ReadModel } from '@metad/client/read-model';
import { parseKindDeclaration } from '@metad/kinds/rules';

/** Each revision adds a field. Every other one is computed, which rewrites the records. */
export function diskKind(revision = 0) {
  const fields = { gb: { type: 'integer' } };
  for (let at = 1; at <= revision; at += 1) {
    const option = at % 2 === 0 ? { optional: true } : { from: `self.gb * ${at}` };
    fields[`added${at}`] = { type: 'integer', ...option };
  }
  return { kind: 'disk', about: 'Disks', key: ['name'], fields };
}

/** The models ignore this kind. */
export const noteKind = { ...diskKind(), kind: 'note', about: 'Notes' };

/**
 * The `history` model lists a disk's steps: `@3` for its size at the base, `+5` for a write and `-5`
 * for a deletion. The `records` model keeps only the last write.
 */
@Entity()
export class Trail {
  @PrimaryColumn('text') id: string;
  @Column('text') steps: string;
}

/** A copy that SQL makes of a disk's trail after the writes for which `isCopied` holds. */
@Entity()
export class Copy {
  @PrimaryColumn('text') id: string;
  @Column('text') steps: string;
}

export const isCopied = (gb: number): boolean => gb % 7 === 0;

const { DiskChanged, DiskDeleted }: any = eventsOf(parseKindDeclaration(diskKind(), []));
const COPY = `INSERT INTO copy SELECT * FROM trail WHERE id = $1
  ON CONFLICT (id) DO UPDATE SET steps = excluded.steps`;
const options = { name: 'disks', version: 1, entities: [Trail, Copy] };

@ReadModel({ ...options, needs: 'history' })
@EventsHandler(DiskChanged, DiskDeleted)
class DiskHistory {
  /** `afterEvent` may throw. */
  constructor(private readonly afterEvent: (event: any) => unknown) {}

  async handle(event, tables) {
    const { id, record, before } = event.change;
    const step = record === null ? `-${before.data.gb}` : `+${record.data.gb}`;
    const trail = await tables.get(Trail, { id });
    tables.put(Trail, { id, steps: trail === null ? step : `${trail.steps} ${step}` });
    if (record !== null && isCopied(record.data.gb))
      await (await tables.manager()).query(COPY, [id]);
    await this.afterEvent(event);
  }

  onErased({ id }, tables) {
    tables.delete(Trail, { id });
    tables.delete(Copy, { id });
  }

  onBase({ id, data }, _horizon, tables) {
    tables.put(Trail, { id, steps: `@${data.gb}` });
  }
}

@ReadModel({ ...options, needs: 'records' })
@EventsHandler(DiskChanged, DiskDeleted)
class DiskRecords {
  constructor(private readonly afterEvent: (event: any) => unknown) {}

  async handle(event, tables) {
    const { id, record } = event.change;
    if (record === null) tables.delete(Trail, { id });
    else tables.put(Trail, { id, steps: `+${record.data.gb}` });
    await this.afterEvent(event);
  }
}

export const MODELS = { history: DiskHistory, records: DiskRecords };
export type Needs = keyof typeof MODELS;
