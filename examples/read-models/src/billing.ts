import type { RecordBody } from '@metad/client';
import {
  ReadModel,
  type Erasure,
  type ReadModelHandler,
  type Tables,
} from '@metad/client/read-model';
import { EventsHandler } from '@nestjs/cqrs';
import { Column, Entity, PrimaryColumn } from 'typeorm';
import { VolumeChanged, VolumeDeleted } from './metad-cqrs.js';
import type { Volume } from './metad-kinds.js';

/** The size that a volume has had since its last change. */
@Entity()
class Meter {
  @PrimaryColumn('text') namespace!: string;
  @PrimaryColumn('text') volume!: string;
  @Column('integer') gb!: number;
  @Column('timestamptz') since!: Date;
}

/** One line of a customer's monthly bill. */
@Entity()
export class Charge {
  @PrimaryColumn('text') namespace!: string;
  @PrimaryColumn('text') month!: string;
  @PrimaryColumn('text') volume!: string;
  @Column('double precision') gbHours!: number;
}

/**
 * Whenever a volume changes or is deleted, charges for the time since its previous change. No row depends on
 * another customer's events, so with `isolate` a failure holds up only the customer that has caused it.
 */
@ReadModel({
  name: 'bill',
  version: 1,
  entities: [Meter, Charge],
  needs: 'history',
  over: '_all',
  isolate: true,
})
@EventsHandler(VolumeChanged, VolumeDeleted)
export class Billing implements ReadModelHandler {
  async handle(event: VolumeChanged | VolumeDeleted, tables: Tables) {
    const key = { namespace: event.change.namespace, volume: event.change.id };
    const now = new Date(event.change.time);
    const meter = await tables.get(Meter, key);
    if (meter) {
      for (const { month, hours } of hoursByMonth(meter.since, now)) {
        const charge = await tables.get(Charge, { ...key, month });
        const gbHours = (charge?.gbHours ?? 0) + meter.gb * hours;
        tables.put(Charge, { ...key, month, gbHours });
      }
    }
    if (event instanceof VolumeChanged) {
      tables.put(Meter, { ...key, gb: event.data.sizeGb, since: now });
    } else {
      tables.delete(Meter, key);
    }
  }

  /** An erased customer loses its bills, and the others keep theirs. */
  async onNamespaceErased(namespace: string, tables: Tables) {
    await (await tables.manager()).delete(Charge, { namespace });
  }

  /** An erased volume leaves the bills. */
  async onErased({ namespace, id }: Erasure, tables: Tables) {
    await (await tables.manager()).delete(Charge, { namespace, volume: id });
  }

  /** If the log is trimmed, a volume that already existed is charged from the horizon on. */
  onBase({ namespace, id, data }: RecordBody<Volume>, horizon: Date, tables: Tables) {
    tables.put(Meter, { namespace, volume: id, gb: data.sizeGb, since: horizon });
  }
}

function* hoursByMonth(from: Date, to: Date) {
  while (from < to) {
    const end = Math.min(Date.UTC(from.getUTCFullYear(), from.getUTCMonth() + 1), to.getTime());
    yield { month: from.toISOString().slice(0, 7), hours: (end - from.getTime()) / 3_600_000 };
    from = new Date(end);
  }
}
