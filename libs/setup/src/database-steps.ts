import { parseDatabaseUrl } from './database.js';
import { quoteValue } from './environment-file.js';
import type { Setup } from './setup.js';
import { here, localPath, setupCommandOf, when, type Step } from './steps.js';

/** These parameters select the server. The others concern the nodes' role, or files on their machines. */
const SERVER_PARAMETER = /^(host|port)=/;

/** Returns the step that runs `database.sql` as the administrator of PostgreSQL. */
export function listDatabaseSteps(setup: Setup, flags = ''): Step[] {
  const { databaseAdmin } = setup;
  const { hosts, parameters } = parseDatabaseUrl(setup.database);
  const query = parameters.filter((parameter) => SERVER_PARAMETER.test(parameter));
  if (hosts.includes(',')) query.push('target_session_attrs=read-write');
  const role = databaseAdmin === undefined ? '' : `${encodeURIComponent(databaseAdmin)}@`;
  const url = `postgres://${role}${hosts}/postgres${query.length > 0 ? `?${query.join('&')}` : ''}`;
  // An interactive bash would expand an exclamation mark even between double quotes.
  const word = quoteValue(url.replaceAll('!', '%21'));
  return [
    ...when(
      databaseAdmin === undefined,
      `psql needs a role that may create roles and databases. The set-up names none, so psql uses PGUSER or else your user name. To have the role in the command, run \`${setupCommandOf(setup, 'update --database-admin <role>')}\`.`,
    ),
    here(`psql ${word} --file ${localPath(setup, 'database.sql')}${flags}`),
  ];
}
