import type { RecordBody } from '@metad/client';
import {
  ReadModel,
  type Erasure,
  type ReadModelHandler,
  type Tables,
} from '@metad/client/read-model';
import { EventsHandler } from '@nestjs/cqrs';
import { Column, Entity, Index, PrimaryColumn } from 'typeorm';
import { VolumeChanged, VolumeDeleted, type VolumeEvent } from './events.js';
import type { Volume } from './metad-kinds.js';

/** The size that a volume has had since its last change. */
@Entity()
class Meter {
  @PrimaryColumn('text') volume!: string;
  @Column('integer') gb!: number;
  @Column('timestamptz') since!: Date;
}

/** One line of a customer's monthly bill. */
@Entity()
@Index(['customer', 'month'])
export class Charge {
  @PrimaryColumn('text') volume!: string;
  @PrimaryColumn('text') month!: string;
  @Column('text') customer!: string;
  @Column('double precision') gbHours!: number;
}

/** Whenever a volume changes or is deleted, charges for the time since its previous change. */
@ReadModel({ name: 'billing', version: 1, entities: [Meter, Charge], needs: 'history' })
@EventsHandler(VolumeChanged, VolumeDeleted)
export class Billing implements ReadModelHandler {
  async handle(event: VolumeEvent, tables: Tables) {
    const volume = event.change.id;
    const now = new Date(event.change.time);
    const meter = await tables.get(Meter, { volume });
    if (meter) {
      for (const { month, hours } of hoursByMonth(meter.since, now)) {
        const charge = await tables.get(Charge, { volume, month });
        const gbHours = (charge?.gbHours ?? 0) + meter.gb * hours;
        tables.put(Charge, { volume, month, customer: event.data.customer, gbHours });
      }
    }
    if (event instanceof VolumeChanged) {
      tables.put(Meter, { volume, gb: event.data.sizeGb, since: now });
    } else {
      tables.delete(Meter, { volume });
    }
  }

  /** An erased volume leaves the bills. */
  async onErased({ id }: Erasure, tables: Tables) {
    await (await tables.manager()).delete(Charge, { volume: id });
  }

  /** If the log is trimmed, a volume that already existed is charged from the horizon on. */
  onBase({ id, data }: RecordBody<Volume>, horizon: Date, tables: Tables) {
    tables.put(Meter, { volume: id, gb: data.sizeGb, since: horizon });
  }
}

function* hoursByMonth(from: Date, to: Date) {
  while (from < to) {
    const end = Math.min(Date.UTC(from.getUTCFullYear(), from.getUTCMonth() + 1), to.getTime());
    yield { month: from.toISOString().slice(0, 7), hours: (end - from.getTime()) / 3_600_000 };
    from = new Date(end);
  }
}
