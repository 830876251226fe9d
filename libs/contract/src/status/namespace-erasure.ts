/** Stands for the kind in a read model's failure at the erasure of a namespace. The id is then the namespace. */
export const NAMESPACE_ERASURE_KIND = '_namespace';
