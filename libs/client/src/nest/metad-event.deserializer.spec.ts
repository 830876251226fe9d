import { ServerNats } from '@nestjs/microservices';
import { expect, it } from '@jest/globals';
import { MetadEventDeserializer } from './metad-event.deserializer.js';

const options = { channel: 'subject.>' };
const bytesOf = (body) => Buffer.from(JSON.stringify(body));
const messageOf = (body) => ({ data: bytesOf(body), json: () => body });
const deserializer = new MetadEventDeserializer();

it.each([
  ['Nest 10 and 11', bytesOf],
  ['Nest 12', messageOf],
])('makes an event the payload of a packet that is no request, in %s', (_version, inputOf) => {
  const event = {
    event: 'change',
    id: 'acme',
    type: 'TenantEvicted',
    data: {},
    position: 'm1.a.1.2',
  };
  expect(deserializer.deserialize(inputOf(event), options)).toEqual({
    pattern: 'subject.>',
    data: event,
  });
});

it.each([
  [{ pattern: 'a', data: { event: 'change' }, id: '1' }],
  [{ pattern: 'a' }],
  [{ data: 1, event: 'change' }],
  [{ other: true }],
  [[1]],
  ['text'],
  [null],
])("reads %j as Nest's default does", (body) => {
  expect(deserializer.deserialize(messageOf(body), options)).toEqual(
    new ServerNats({}).deserializer.deserialize(messageOf(body), options),
  );
});
