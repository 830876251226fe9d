// Prints the cell of the site acme/web, which it reads from the bucket `sites` as the guide's service does.
import { Kvm } from '@nats-io/kv';
import { connect } from '@nats-io/transport-node';

const { host, username: user, password: pass } = new URL(process.env.NATS_URL);
const connection = await connect({ servers: host, user, pass, inboxPrefix: '_INBOX_sites' });
const sites = await new Kvm(connection).open('sites');
console.log((await sites.get('acme.web'))?.json().data.cell);
await connection.close();
