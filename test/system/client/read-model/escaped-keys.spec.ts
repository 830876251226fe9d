// Some versions of Node 24 and 26 confuse the keys of these records.
import { expect, it } from '@jest/globals';
import { EventsHandler } from '@nestjs/cqrs';
import { types } from 'pg';
import { Column, Entity, PrimaryColumn } from 'typeorm';
import { eventsOf } from '@metad/client/cqrs';
import { ReadModel } from '@metad/client/read-model';
import { parseJson } from '@metad/foundation';
import { parseKindDeclaration } from '@metad/kinds/rules';
import { useModelRig } from './model-rig.js';

const fields = { counts: { type: 'map', of: { type: 'integer' } } };
const noteKind = parseKindDeclaration({ kind: 'note', about: 'A note', key: ['name'], fields }, []);
const rig = useModelRig({ kinds: [noteKind] });
const allCounts = ['\\', '"', 'a\\', 'a"'].map((key, at) => ({ '!': 0, [key]: at }));

@Entity()
class Copy {
  @PrimaryColumn('text') id: string;
  @Column('jsonb') sent: object;
  @Column('json') reread: object;
}

/** Stores the counts of each note, reads them back from the row, and stores what it has read. */
@ReadModel({ name: 'copies', version: 1, entities: [Copy], needs: 'records' })
@EventsHandler(...Object.values(eventsOf(noteKind)))
class Copies {
  async handle({ change: { id, record } }, tables) {
    tables.put(Copy, { id, sent: record.data.counts, reread: {} });
    const { sent } = await tables.get(Copy, { id });
    tables.put(Copy, { id, sent: record.data.counts, reread: { sent } });
    tables.put(Copy, await tables.get(Copy, { id }));
  }
}

async function project(options = {}) {
  const model = await rig.start(Copies, options);
  for (const [at, counts] of allCounts.entries()) {
    const { position } = await rig.client.command('PutNote', { name: `n${at}`, counts });
    await model.waitFor(position);
  }
  const rows = await rig.sql('SELECT sent::text, reread::text FROM copies_v1.copy ORDER BY id');
  return rows.map(({ sent, reread }) => [parseJson(sent), parseJson(reread)]);
}

it('a read model keeps the escaped keys of events and of the rows that it reads', async () => {
  expect(await project()).toEqual(allCounts.map((sent) => [sent, { sent }]));
});

it("a read model uses an application's own parser for a JSON column", async () => {
  const getTypeParser = (oid, format) =>
    oid === types.builtins.JSONB ? () => ({ own: true }) : types.getTypeParser(oid, format);
  const own = { own: true };
  expect(await project({ typeOrm: { extra: { types: { getTypeParser } } } })).toEqual(
    allCounts.map(() => [own, { sent: own }]),
  );
});
