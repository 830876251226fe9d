/** The back end's own namespace, which has the cells and the customers. */
export const FLEET = 'fleet';

/** The prefix keeps a customer from choosing the name of another namespace, such as `fleet`. */
export const namespaceOf = (customer: string) => `c-${customer}`;
