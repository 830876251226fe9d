import { addressOf } from './settings.mjs';

/** Creates a customer and places it. A call that was interrupted can be repeated. */
export async function signUp(metad, { customer, residency, email, cell }) {
  const place = { customer, jurisdiction: residency, cell, epoch: 1 };
  const placed = await metad.find('GetPlacement', { customer });
  if (placed === null) {
    await metad.transaction([
      { command: 'PutCustomer', data: { customer, residency } },
      { command: 'PutContact', data: { customer, residency, email } },
      { command: 'PutPlacement', data: place, expect: { absent: true } },
    ]);
  } else if (placed.item.data.cell !== cell || placed.item.data.jurisdiction !== residency) {
    throw new Error(`${customer} is already in ${placed.item.data.cell}`);
  }
  await callCell(cell, customer, { action: 'adopt', epoch: 1, count: 0 });
}

/** Moves a customer to another cell. A call that was interrupted can be repeated. */
export async function move(metad, customer, target, call = callCell) {
  const { item } = await metad.query('GetPlacement', { customer });
  const { cell, epoch, movingTo } = item.data;
  if (movingTo !== undefined && movingTo !== target) {
    throw new Error(`${customer} is moving to ${movingTo}; finish that move first`);
  }
  if (cell === target) return;
  const meta = { actor: 'mover', reason: `move from ${cell} to ${target}` };

  // Reserve room in the target, and freeze the customer.
  const freeze = { customer, movingTo: target };
  const unchanged = { version: item.version };
  const { position } = await metad.command('PatchPlacement', freeze, { expect: unchanged, meta });

  // After this wait, every router either knows of the freeze or refuses to read its cache.
  await metad.waitForReaders('placement', { position, expect: ['router'] });

  const { count } = await call(cell, customer, { action: 'release', epoch, to: target });
  await call(target, customer, { action: 'adopt', epoch: epoch + 1, count });

  // Cut over, and free the room in the old cell.
  const moved = { customer, cell: target, epoch: epoch + 1, movingTo: null };
  await metad.command('PatchPlacement', moved, { expect: { epoch, movingTo: target }, meta });
}

export async function callCell(cell, customer, query) {
  const address = `${addressOf(cell, customer)}?${new URLSearchParams(query).toString()}`;
  const reply = await fetch(address, { method: 'POST', signal: AbortSignal.timeout(10_000) });
  if (!reply.ok) throw new Error(`${cell} refused to ${query.action}: ${await reply.text()}`);
  return reply.json();
}
