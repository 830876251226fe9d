import { routingTableKindDeclaration } from '../../../index.js';
import type { RecordCommand } from '@metad/eventsourcing';
import { z } from 'zod';
import { idSchema, labelsSchema, nonEmptyTextSchema } from '../../fields.js';
import { commandRoutingForKind } from '../../standard-commands/command-definitions.js';
import type { CommandDefinition } from '../../kind.js';

const weightMax = 10_000;
const targetsMax = 64;
const priorityMax = 1_000_000;
const hostCharsMax = 253;

/**
 * Pattern for host names. It allows only ASCII, so that lower-casing is the same on every engine.
 */
const HOST = /^(\*\.)?[A-Za-z0-9_-]{1,63}(\.[A-Za-z0-9_-]{1,63})*$/;
const PATH = /^(\/|(\/[^/?#]+)+\/?)$/;
const HEADER_NAME = /^[A-Za-z0-9!#$%&'*+.^_`|~-]+$/;

const match = z.strictObject({
  host: z
    .string()
    .max(hostCharsMax)
    .regex(HOST, 'must be a host name, optionally prefixed with *.')
    .optional(),
  pathPrefix: nonEmptyTextSchema
    .regex(PATH, 'must begin with "/" and must not contain "//", "?" or "#"')
    .optional(),
  headers: labelsSchema
    .refine((headers) => Object.keys(headers).every((name) => HEADER_NAME.test(name)), {
      message: 'must contain only valid HTTP header names',
    })
    .refine((headers) => distinctLower(Object.keys(headers)), {
      message: 'must not name a header twice in different case',
    })
    .optional(),
});
const target = z.strictObject({
  backend: nonEmptyTextSchema,
  weight: z.int().min(0, `must be 0 to ${weightMax}`).max(weightMax, `must be 0 to ${weightMax}`),
});

const route = {
  routeId: idSchema,
  match: match.meta({ title: 'RouteMatch' }),
  targets: z
    .array(target.meta({ title: 'RouteTarget' }))
    .min(1)
    .max(targetsMax, `must not exceed ${targetsMax} entries`),
  priority: z.int().min(-priorityMax).max(priorityMax).optional(),
};
const putRoute = z.strictObject({ table: idSchema, ...route });
/** Schema of a whole routing table with all its routes. */
export const routingTableSchema = z.strictObject({
  table: idSchema,
  routes: z
    .array(z.strictObject(route).meta({ title: 'Route' }))
    .min(1)
    .refine(
      (routes) => new Set(routes.map(({ routeId }) => routeId)).size === routes.length,
      'must not repeat a routeId',
    ),
});
const removeRoute = z.strictObject({ table: idSchema, routeId: idSchema });

export type PutRoute = z.infer<typeof putRoute>;
export type RemoveRoute = z.infer<typeof removeRoute>;
export type RoutingTableCommand =
  | RecordCommand<'PutRoute', PutRoute>
  | RecordCommand<'RemoveRoute', RemoveRoute>;

const about = commandRoutingForKind(routingTableKindDeclaration);

export const ROUTING_TABLE_COMMANDS: readonly CommandDefinition[] = [
  { ...about, name: 'PutRoute', schema: putRoute, grows: true },
  { ...about, name: 'RemoveRoute', schema: removeRoute, grows: false },
];

function distinctLower(headerNames: readonly string[]): boolean {
  return new Set(headerNames.map((name) => name.toLowerCase())).size === headerNames.length;
}
