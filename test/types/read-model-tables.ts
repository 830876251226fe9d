import { EntitySchema } from 'typeorm';
import type { Tables } from '../../libs/client/src/read-model/tables/index.js';

declare class Customer {
  id: string;
  email: string;
}

declare class Bill {
  id: number;
  amount: string;
  due: Date;
  note: string | null;
  state?: 'open' | 'paid';
  readonly twice: string;
  customer: Customer;
  get label(): string;
  isDue(): boolean;
}

const Meter = new EntitySchema<{ id: string; size: number }>({ name: 'meter', columns: {} });

export async function handle(tables: Tables): Promise<void> {
  const required = { id: 1, amount: '1', due: new Date(0) };
  tables.put(Bill, required);
  tables.put(Bill, { ...required, note: null, state: 'paid', customer: { id: 'acme' } });
  const bill: Bill | null = await tables.get(Bill, { id: 1 });
  if (bill !== null) tables.put(Bill, bill);
  tables.put(Meter, { id: 'a', size: 1 });
  // @ts-expect-error the amount is required
  tables.put(Bill, { id: 1, due: new Date(0) });
  // @ts-expect-error the size is required
  tables.put(Meter, { id: 'a' });
  // @ts-expect-error the property is misspelled
  tables.put(Bill, { ...required, notes: 'a' });
  // @ts-expect-error the key is misspelled
  tables.delete(Meter, { Id: 'a' });
  // @ts-expect-error the key has another type
  await tables.get(Bill, { id: '1' });
}
