// A bill is computed from a field whose default changes later.
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { EventsHandler } from '@nestjs/cqrs';
import { eventsOf } from '@metad/client/cqrs';
import { ReadModel } from '@metad/client/read-model';
import { parseKindDeclaration } from '@metad/kinds/rules';
import { TestCluster } from '../../../fixtures/cluster/test-cluster.js';
import { eventually } from '../../../fixtures/eventually.js';
import { Assignment, rowsOf, useModelRig } from './model-rig.js';

const rig = useModelRig();
let cluster: TestCluster;

beforeAll(async () => void (cluster = await TestCluster.start({ database: true })));
afterAll(() => cluster.close());

const siteKind = (price?: number) => ({
  kind: 'site',
  about: 'Web sites',
  key: ['site'],
  fields: {
    pages: { type: 'integer' },
    ...(price && { price: { type: 'integer', default: price } }),
  },
});

async function applyKind(price?: number): Promise<void> {
  const written = siteKind(price);
  expect(await cluster.admin('_any', 'kind.apply', { written })).not.toHaveProperty('error');
  await eventually('the change has ended', async () => {
    return (await cluster.admin<any>('_any', 'kind.show', { kind: 'site' })).next === undefined;
  });
}

/** Charges for each new site. The application's types were generated when the default was `price`. */
function billModel(version: number, price: number) {
  const { SiteChanged }: any = eventsOf(parseKindDeclaration(siteKind(price), []));
  @ReadModel({ name: 'bill', version, entities: [Assignment], needs: 'history' })
  @EventsHandler(SiteChanged)
  class Bill {
    handle({ change: { id, before, record } }, tables) {
      const count = record.data.pages * record.data.price;
      if (!before) tables.put(Assignment, { id, node: '', count });
    }

    onErased() {}
  }
  return Bill;
}

it('keeps each charge in a rebuild and in a version with newer types', async () => {
  const connection = { servers: cluster.broker.url, subjectPrefix: cluster.broker.prefix };
  const put = (site: string) => cluster.client.command('PutSite', { site, pages: 10 });
  await applyKind();
  await put('old');
  await applyKind(1);
  const bill = await rig.start(billModel(1, 1), { connection });
  await bill.ready();
  await applyKind(5);
  await bill.waitFor((await put('new')).position);
  const charges = ['new@*50', 'old@*10'];
  expect(await rowsOf(bill)).toEqual(charges);

  expect(await bill.rebuild()).toMatchObject({ differingRows: 0 });
  const next = await rig.start(billModel(2, 5), { connection });
  await next.ready();
  expect([await rowsOf(bill), await rowsOf(next), rig.errors]).toEqual([charges, charges, []]);
});
