import { z } from 'zod';
import { routingTableKindDeclaration } from '../../../index.js';
import { buildKindDefinition } from '../../build-kind-definition.js';
import { ROUTING_TABLE_COMMANDS, routingTableSchema } from './routing-table.commands.js';
import { overwriteRoutingTable, routingTableDecider } from './routing-table.decider.js';

export const ROUTING_TABLE_KIND = buildKindDefinition(routingTableKindDeclaration, {
  commands: ROUTING_TABLE_COMMANDS,
  decider: routingTableDecider,
  expectable: { routes: z.array(z.looseObject({})) },
  whole: { schema: () => routingTableSchema, restate: overwriteRoutingTable },
});
