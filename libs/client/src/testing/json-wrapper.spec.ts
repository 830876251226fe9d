import { afterEach, expect, it } from '@jest/globals';
import { MemoryMetad } from './index.js';

const nativeParse = JSON.parse;
afterEach(() => void (JSON.parse = nativeParse));

const noteKind = {
  kind: 'note',
  about: 'A note',
  key: ['name'],
  fields: { labels: { type: 'map', of: { type: 'text' } } },
};

it('MemoryMetad neither calls a wrapper of JSON.parse nor misreads escaped keys', async () => {
  JSON.parse = (text) => nativeParse(text.replaceAll('as sent', 'wrapped'));
  const memory = new MemoryMetad({ kinds: [noteKind], gathered: 'none' });
  const notes = (await memory.client('prod')).kind(noteKind);
  for (const [at, key] of ['\\', '"'].entries()) {
    const note = { name: `n${at}`, labels: { '!': 'as sent', [key]: 'value' } };
    await notes.put(note);
    expect((await notes.get(note.name)).data).toEqual(note);
  }
  await memory.close();
});
