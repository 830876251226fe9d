// A read model of web sites, whose table each test adapts.
import 'reflect-metadata';
import { EventsHandler } from '@nestjs/cqrs';
import { EntitySchema } from 'typeorm';
import { eventsOf } from '@metad/client/cqrs';
import { ReadModel } from '@metad/client/read-model';
import { parseKindDeclaration } from '@metad/kinds/rules';

/** The cluster does not know that a domain is unique, so a test can also write a duplicate. */
export const siteKind = {
  kind: 'site',
  about: 'Web sites',
  key: ['site'],
  fields: { domain: { type: 'text' }, pages: { type: 'integer' } },
};

const { SiteChanged, SiteDeleted }: any = eventsOf(parseKindDeclaration(siteKind, []));

/** `after` runs after each put, and may throw. The other options are those of the `EntitySchema`. */
export function siteModel({ needs = 'records', after, columns, ...schema }: any = {}) {
  const Site = new EntitySchema<any>({
    name: 'site',
    columns: {
      id: { type: 'text', primary: true },
      domain: { type: 'text' },
      pages: { type: 'smallint' },
      ...columns,
    },
    ...schema,
  });

  @ReadModel({ name: 'sites', version: 1, entities: [Site], needs })
  @EventsHandler(SiteChanged, SiteDeleted)
  class Sites {
    async handle({ change: { id, record } }, tables) {
      if (record === null) return tables.delete(Site, { id });
      tables.put(Site, { id, ...record.data });
      await after?.(record, tables, Site);
    }

    onErased() {}
  }
  return Sites;
}

/** Returns the steps of the tests of a rig that has `siteKind`. */
export function useSites(rig) {
  /** The argument is `site@domain` or `site@domain*pages`. */
  const stepOf = (text: string) => {
    const [site, domain, pages = 1] = text.split(/[@*]/);
    return { command: 'PutSite', data: { site, domain, pages: Number(pages) } };
  };
  return {
    async start(model, options?) {
      const handle = await rig.start(siteModel(model), options);
      await handle.ready();
      return handle;
    },

    /** Sends one command for each site. Returns the last position. */
    async put(...sites: string[]): Promise<string> {
      let position;
      for (const { command, data } of sites.map(stepOf))
        ({ position } = await rig.client.command(command, data));
      return position;
    },

    putTogether: async (...sites: string[]): Promise<string> =>
      (await rig.client.transaction(sites.map(stepOf))).position,

    rows: async (): Promise<string[]> =>
      (await rig.sql('SELECT * FROM sites_v1.site ORDER BY id')).map(
        ({ id, domain }) => `${id}@${domain}`,
      ),
  };
}
