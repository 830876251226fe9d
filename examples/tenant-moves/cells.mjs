// Stands in for the cells of your system. A customer's data is a counter of its requests, which is
// kept in memory. Each cell accepts only the epoch in which it received the customer.
import { createServer } from 'node:http';

const customers = new Map();

function handle(address, { action, epoch, count, to }) {
  const stored = customers.get(address);
  if (action === 'adopt') {
    // A repeated or delayed request of a mover must not overwrite newer data.
    if (epoch > (stored?.epoch ?? 0)) customers.set(address, { epoch, count, releasedTo: null });
    return [200, {}];
  }
  if (stored?.epoch !== epoch || (stored.releasedTo !== null && action !== 'release')) {
    return [421, { error: `this cell does not serve the customer in epoch ${epoch}` }];
  }
  // An undo can restore an old placement. Its next epoch must not begin in a second cell as well.
  if (stored.releasedTo !== null && stored.releasedTo !== to) {
    return [409, { error: `this cell has released the customer to ${stored.releasedTo}` }];
  }
  if (action === 'release') stored.releasedTo = to;
  else stored.count += 1;
  return [200, { count: stored.count }];
}

const server = createServer((request, response) => {
  const { pathname, searchParams: query } = new URL(request.url, 'http://cell');
  const [epoch, count] = [Number(query.get('epoch')), Number(query.get('count'))];
  const [status, body] = handle(pathname, { ...Object.fromEntries(query), epoch, count });
  response.writeHead(status).end(JSON.stringify(body));
});
server.listen(Number(process.env.PORT ?? 4000), '127.0.0.1', () => {
  console.log(`the cells listen on port ${server.address().port}`);
});
