import { MetadClient } from '@metad/client';
import { connection } from './settings.mjs';
import { move, signUp } from './tenants.mjs';

const [action, customer, cell, residency, email] = process.argv.slice(2);
const metad = await MetadClient.connect(connection);
try {
  if (action === 'move' && cell) await move(metad, customer, cell);
  else if (action === 'sign-up' && email) await signUp(metad, { customer, cell, residency, email });
  else
    throw new Error(
      'usage: sign-up <customer> <cell> <residency> <email> | move <customer> <cell>',
    );
  console.log(`${customer} is in ${cell}`);
} catch (error) {
  console.error(error.message);
  process.exitCode = 1;
} finally {
  await metad.close();
}
