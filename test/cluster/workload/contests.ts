import type { Step } from './bank-client.js';

/** Says how the records that compete for a value take it, give it up, and are read. */
export interface Contest {
  readonly name: string;
  readonly kinds: readonly { readonly kind: string; readonly [option: string]: unknown }[];
  readonly put: (value: string, name: string) => Step[];
  readonly remove: (value: string, name: string) => Step;
  readonly get: (value: string, name: string) => Step;
}

/** Customers with different partition keys race for a login. */
export const LOGINS: Contest = {
  name: 'login',
  kinds: [
    {
      kind: 'customer',
      about: 'The holder of a unique login',
      key: ['name'],
      fields: { login: { type: 'text' } },
      uniqueInNamespace: ['login'],
    },
  ],
  put: (login, name) => [{ command: 'PutCustomer', data: { name, login } }],
  remove: (_login, name) => ({ command: 'DeleteCustomer', data: { name } }),
  get: (_login, id) => ({ command: 'get', data: { kind: 'customer', id } }),
};

/** The servers of a vault race to be its one primary, beside two standbys. */
export const PRIMARIES: Contest = {
  name: 'primary',
  kinds: [
    { kind: 'vault', about: 'A group of servers', key: ['vault'], includes: ['server'] },
    {
      kind: 'server',
      about: 'A primary or a standby',
      key: ['vault', 'name'],
      parent: { kind: 'vault', by: ['vault'], required: true },
      fields: { role: { type: 'enum', values: ['primary', 'standby'] } },
      unique: [{ fields: ['role'], where: { role: 'primary' } }],
    },
  ],
  put: (vault, name) => [
    { command: 'PutVault', data: { vault } },
    { command: 'PutServer', data: { vault, name: 'standby-1', role: 'standby' } },
    { command: 'PutServer', data: { vault, name: 'standby-2', role: 'standby' } },
    { command: 'PutServer', data: { vault, name, role: 'primary' } },
  ],
  remove: (vault, name) => ({ command: 'DeleteServer', data: { vault, name } }),
  get: (vault, name) => ({ command: 'get', data: { kind: 'server', id: `${vault}/${name}` } }),
};
