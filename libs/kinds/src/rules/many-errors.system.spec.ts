import { describe, expect, it } from '@jest/globals';
import { MAX_FIELD_ERRORS, type FieldError, type MetadError } from '@metad/contract';
import { validateCommand } from './validate-command.js';
import { parseNewKindDeclaration } from './declaration-parser/parse-kind.js';
import { BUILT_IN_KINDS } from './index.js';

/** Returns a list of empty objects, and the set of those that validation has looked into. */
function watchedObjects(length: number) {
  const seen = new Set<object>();
  const handler = { get: (target: object) => void seen.add(target) };
  return { seen, list: Array.from({ length }, () => new Proxy({}, handler)) };
}

const named = (values: readonly unknown[]) =>
  Object.fromEntries(values.map((value, at) => [`k${at}`, value]));

function invalidFields(validate: () => unknown): string[] {
  try {
    validate();
  } catch (error) {
    expect(error).toMatchObject({ code: 'INVALID_ARGUMENT' });
    return ((error as MetadError).details['faults'] as FieldError[]).map(({ field }) => field);
  }
  throw new Error('the input was accepted');
}

const command = (name: string, data: Record<string, unknown>) =>
  validateCommand(BUILT_IN_KINDS, 'prod', name, { data }, () => 1);
const shardMap = (shards: unknown) => ({ map: 'orders', keyspace: 'range', shards });

describe('a request with thousands of errors', () => {
  it.each<[string, (list: object[]) => unknown, string]>([
    ['shards', (list) => command('CreateShardMap', shardMap(list)), 'data.shards.0.shardId'],
    [
      'route targets',
      (targets) => command('PutRoute', { table: 'web', routeId: 'r', match: {}, targets }),
      'data.targets.0.backend',
    ],
    [
      'the commands of a batch',
      (list) => {
        const commands = Array.from({ length: 100 }, (_, at) => ({
          command: 'CreateShardMap',
          data: shardMap(list.slice(at * 50, at * 50 + 50)),
        }));
        return command('Batch', { commands });
      },
      'data.commands.0.data.shards.0.shardId',
    ],
    [
      'the fields of a kind',
      (list) =>
        parseNewKindDeclaration({ kind: 'a', about: 'A', key: ['a'], fields: named(list) }, []),
      'fields.k0.type',
    ],
  ])('is rejected after the first errors in %s', (_where, validate, first) => {
    const { seen, list } = watchedObjects(80_000);
    const fields = invalidFields(() => validate(list));
    expect(fields).toHaveLength(MAX_FIELD_ERRORS);
    expect(fields[0]).toBe(first);
    expect(seen.size).toBeLessThanOrEqual(MAX_FIELD_ERRORS);
  });

  it('lists the first unknown fields', () => {
    const unknown = named(Array.from({ length: 20_000 }, () => 0));
    const first = Object.keys(unknown)
      .slice(0, MAX_FIELD_ERRORS)
      .map((name) => `data.${name}`);
    expect(invalidFields(() => command('DropShardMap', { map: 'm', ...unknown }))).toEqual(first);
    expect(invalidFields(() => command('Batch', { commands: [{}], ...unknown }))).toEqual(first);
  });
});
