import { describe, expect, it } from '@jest/globals';
import { z } from 'zod';
import type { MetadError } from './errors.js';
import { collectFieldErrors, parseWithSchema } from './schema-errors.js';

const reasons = (schema: z.ZodType, value: unknown) =>
  collectFieldErrors(schema, value, 'data').map(({ field, reason }) => `${field} ${reason}`);

describe('request validation errors', () => {
  const record = z.strictObject({
    node: z.string().min(1),
    port: z.int().min(1).max(65_535),
    labels: z.record(z.string(), z.string()),
    tags: z.array(z.string()).min(1).max(2),
    state: z.enum(['up', 'down']),
    isLive: z.boolean(),
    id: z.uuid(),
    since: z.iso.datetime(),
    at: z.union([z.int(), z.string()]),
    ttlMs: z.int('must be a whole number of milliseconds').optional(),
  });

  it('report a missing field as required, whatever its type', () => {
    const fields = Object.keys(record.shape).filter((name) => name !== 'ttlMs');
    expect(reasons(record, {})).toEqual(fields.map((name) => `data.${name} is required`));
    expect(reasons(record, undefined)).toEqual(['data is required']);
  });

  it('use readable messages', () => {
    const wrong = { node: 7, port: 1.5, labels: [], tags: [], state: 'lost', isLive: 'yes' };
    const also = { id: 'x', since: 'now', at: true, ttlMs: null };
    expect(reasons(record, { ...wrong, ...also })).toEqual([
      'data.node must be a string',
      'data.port must be a whole number',
      'data.labels must be an object',
      'data.tags must not be empty',
      'data.state must be up or down',
      'data.isLive must be true or false',
      'data.id must be a UUID',
      'data.since must be a time such as 2026-11-22T12:00:00Z',
      'data.at must be a number or a string',
      'data.ttlMs must be a whole number of milliseconds',
    ]);
    const limits = z.strictObject({ port: record.shape.port, tags: record.shape.tags });
    expect(reasons(limits, { port: 70_000, tags: ['a', 'b', 'c'] })).toEqual([
      'data.port must not exceed 65535',
      'data.tags must not exceed 2 entries',
    ]);
  });

  it('suggest the closest name for an unknown field', () => {
    const schema = z.strictObject({ node: z.string().optional(), tenantId: z.string().optional() });
    expect(reasons(schema, { nod: 'a', tenant: 'b', colour: 'c' })).toEqual([
      'data.nod is not a known field; did you mean node?',
      'data.tenant is not a known field; did you mean tenantId?',
      'data.colour is not a known field',
    ]);
  });

  it('report a value that matches no variant of a union', () => {
    const schema = z.discriminatedUnion('keyspace', [
      z.strictObject({ keyspace: z.literal('hash') }),
      z.strictObject({ keyspace: z.literal('range') }),
    ]);
    expect(reasons(schema, { keyspace: 'tree' })).toEqual(['data.keyspace must be hash or range']);
    expect(reasons(schema, {})).toEqual(['data.keyspace is required']);
  });

  it('list at most 20 fields and truncate long field names', () => {
    const many = Object.fromEntries(Array.from({ length: 1_000 }, (_, at) => [`f${at}`, 1]));
    const refusal = (value: object): MetadError => {
      try {
        return parseWithSchema(z.strictObject({}), value) as never;
      } catch (error) {
        return error as MetadError;
      }
    };
    expect(refusal(many).details['faults']).toHaveLength(20);
    expect(refusal({ ['x'.repeat(65_000)]: 1 }).message.length).toBeLessThan(300);
  });
});
