import { ReadModel, type ReadModelHandler, type Tables } from '@metad/client/read-model';
import { EventsHandler } from '@nestjs/cqrs';
import { Column, Entity, Index, PrimaryColumn } from 'typeorm';
import { VolumeChanged, VolumeDeleted, type VolumeEvent } from './events.js';

@Entity()
export class Keywords {
  @PrimaryColumn('text') volume!: string;
  @Index({ type: 'gin' }) @Column('text', { array: true }) words!: string[];
}

export const wordsOf = (text: string): string[] => text.toLowerCase().match(/[\p{L}\d]+/gu) ?? [];

/** Finds volumes by the words of their names and descriptions. */
@ReadModel({ name: 'search', version: 1, entities: [Keywords], needs: 'records' })
@EventsHandler(VolumeChanged, VolumeDeleted)
export class Search implements ReadModelHandler {
  handle(event: VolumeEvent, tables: Tables) {
    const volume = event.change.id;
    if (event instanceof VolumeChanged) {
      const { name, description } = event.data;
      tables.put(Keywords, { volume, words: wordsOf(`${name} ${description}`) });
    } else {
      tables.delete(Keywords, { volume });
    }
  }
}
