/**
 * Returns a copy of a string that keeps no other string in memory. In V8, the result of `slice`
 * refers to the whole original, so a text that is shortened in order to be kept must be copied.
 */
export const detachText = (text: string): string => structuredClone(text);
