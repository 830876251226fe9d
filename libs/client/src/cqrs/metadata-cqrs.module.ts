import { Inject, Module, type DynamicModule, type Type } from '@nestjs/common';
import { CommandHandler, QueryHandler } from '@nestjs/cqrs';
import type { KindDeclaration } from '@metad/kinds';
import type { MetadClient } from '../metad-client.js';
import { METADATA_CLIENT } from '../nest/index.js';
import { optionNames, rejectUnknownOptions } from '../unknown-options.js';
import { commandsOf, queriesOf, type BusCommandOptions, type BusQueryOptions } from './classes.js';
import { clientForRequest } from './client-for-request.js';
import * as commands from './commands.js';
import * as queries from './queries.js';
import { Transaction } from './transaction.js';

interface BusRequest {
  readonly data: Readonly<Record<string, unknown>>;
  readonly options: BusCommandOptions & BusQueryOptions;
}

/** Creates handler classes, because `@nestjs/cqrs` needs one per command or query class. */
const handlerBy =
  (way: 'command' | 'query', handles: (type: Type) => ClassDecorator) =>
  (name: string, type: Type): Type => {
    @handles(type)
    class Sender {
      constructor(@Inject(METADATA_CLIENT) private readonly client: MetadClient) {}

      async execute({ data, options: given }: BusRequest): Promise<unknown> {
        const { client, options } = clientForRequest(this.client, name, given);
        return way === 'command'
          ? client.command(name, data, options)
          : client.query(name, data, options);
      }
    }
    return Sender;
  };
const createCommandHandler = handlerBy('command', CommandHandler);
const createQueryHandler = handlerBy('query', QueryHandler);

@CommandHandler(Transaction)
class TransactionHandler {
  constructor(@Inject(METADATA_CLIENT) private readonly client: MetadClient) {}

  async execute({ steps, options: given }: Transaction): Promise<unknown> {
    const { client, options } = clientForRequest(this.client, 'Transaction', given);
    return client.transaction(steps, options);
  }
}

const each = (classes: object, make: (name: string, type: Type) => Type): Type[] =>
  Object.entries(classes).map(([name, type]) => make(name, type as Type));

export interface MetadataCqrsOptions {
  /**
   * The application's own record kinds. The module registers a `CommandBus` or `QueryBus` handler
   * for each class that `commandsOf(kind)` and `queriesOf(kind)` return for these kinds.
   */
  readonly kinds?: readonly KindDeclaration[];
}

/**
 * Registers handlers that send commands and queries from the `CommandBus` and `QueryBus` of
 * `@nestjs/cqrs` to the cluster, using the client from `MetadataClientModule`. The application
 * still imports `CqrsModule` itself.
 */
@Module({})
export class MetadataCqrsModule {
  static forRoot(options: MetadataCqrsOptions = {}): DynamicModule {
    const known = optionNames<MetadataCqrsOptions>({ kinds: true });
    rejectUnknownOptions('MetadataCqrsModule', options, known);
    const { kinds = [] } = options;
    const providers = [
      TransactionHandler,
      ...each(commands, createCommandHandler),
      ...each(queries, createQueryHandler),
      ...kinds.flatMap((kind) => [
        ...each(commandsOf(kind), createCommandHandler),
        ...each(queriesOf(kind), createQueryHandler),
      ]),
    ];
    return { module: MetadataCqrsModule, providers };
  }
}
