/** The operations of `metad setup`. Each changes the set-up in memory. */
import { UsageError } from '@metad/terminal/errors.js';
import { parseNode } from './options.js';
import { rotateSecrets } from './rotation.js';
import type { Setup } from './setup.js';

export interface OperationFlags {
  readonly namespace?: string | undefined;
  readonly 'all-namespaces'?: boolean | undefined;
  readonly 'client-account'?: string | undefined;
  readonly step?: string | undefined;
  readonly from?: string | undefined;
  readonly at?: string | undefined;
}

interface Operation {
  /** What each argument names. Without this, the operation takes none. */
  readonly argument?: string;
  readonly flags?: readonly (keyof OperationFlags)[];
  readonly run?: (setup: Setup, args: readonly string[], flags: OperationFlags) => void;
}

function add<Item>(
  subject: string,
  items: Item[],
  added: Item[],
  nameOf: (item: Item) => string,
): void {
  for (const item of added) {
    if (items.map(nameOf).includes(nameOf(item)))
      throw new UsageError(`the set-up already has the ${subject} ${nameOf(item)}`);
    items.push(item);
  }
}

function remove<Item>(
  subject: string,
  items: Item[],
  names: readonly string[],
  nameOf: (item: Item) => string,
): void {
  for (const name of names) {
    const at = items.map(nameOf).indexOf(name);
    if (at < 0) throw new UsageError(`the set-up has no ${subject} ${name}`);
    items.splice(at, 1);
  }
}

const nameOf = ({ name }: { readonly name: string }): string => name;

export const OPERATIONS: ReadonlyMap<string, Operation> = new Map(
  Object.entries<Operation>({
    update: {},
    adopt: {},
    restore: { flags: ['from', 'at'] },
    'add-node': {
      argument: 'node',
      run: ({ nodes }, entries) => add('node', nodes, entries.map(parseNode), nameOf),
    },
    'remove-node': {
      argument: 'node',
      run: ({ nodes }, names) => remove('node', nodes, names, nameOf),
    },
    'add-application': {
      argument: 'application',
      flags: ['namespace', 'all-namespaces', 'client-account'],
      run: ({ applications, clientAccount }, names, flags) => {
        const { namespace, 'client-account': account = clientAccount } = flags;
        if (namespace === undefined) throw new UsageError('add-application needs --namespace');
        const added = names.map((name) => ({
          name,
          namespace,
          account,
          ...(flags['all-namespaces'] && { allNamespaces: true }),
          settings: {},
        }));
        add('application', applications, added, nameOf);
      },
    },
    'remove-application': {
      argument: 'application',
      run: ({ applications }, names) => remove('application', applications, names, nameOf),
    },
    'add-bucket': {
      argument: 'bucket',
      run: ({ buckets }, names) => add('bucket', buckets, [...names], String),
    },
    'remove-bucket': {
      argument: 'bucket',
      run: ({ buckets }, names) => remove('bucket', buckets, names, String),
    },
    rotate: {
      argument: 'secret',
      flags: ['step'],
      run: ({ secrets }, names, { step = '1' }) => {
        if (!/^[1-9]$/.test(step)) throw new UsageError('--step must be a number from 1');
        rotateSecrets(secrets, names, Number(step));
      },
    },
  }),
);
