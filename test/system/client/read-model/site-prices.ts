// A `records` model whose rows depend on the default of a field.
import { EventsHandler } from '@nestjs/cqrs';
import { Column, Entity, PrimaryColumn } from 'typeorm';
import { eventsOf } from '@metad/client/cqrs';
import { ReadModel } from '@metad/client/read-model';
import { parseKindDeclaration } from '@metad/kinds/rules';
import { eventually } from '../../../fixtures/eventually.js';

export const siteKind = (fields = {}) => ({
  kind: 'site',
  about: 'Web sites',
  key: ['site'],
  fields: { pages: { type: 'integer' }, ...fields },
});

@Entity()
class Site {
  @PrimaryColumn('text') id: string;
  @Column('jsonb') data: { price?: number };
}

/** `hooks.before` runs before each event, and may throw. */
export function pricesModel(hooks = {} as any) {
  const { SiteChanged, SiteDeleted }: any = eventsOf(parseKindDeclaration(siteKind(), []));
  @ReadModel({ name: 'prices', version: 1, entities: [Site], needs: 'records' })
  @EventsHandler(SiteChanged, SiteDeleted)
  class Prices {
    async handle({ change: { id, record } }, tables) {
      await hooks.before?.();
      if (record === null) tables.delete(Site, { id });
      else tables.put(Site, { id, data: record.data });
    }
  }
  return Prices;
}

export const untilPrice = (handle, price: number) =>
  eventually(`the price is ${price}`, async () => {
    const [site] = await handle.repository(Site).find();
    return site?.data.price === price && (await handle.status()).state === 'following';
  });
