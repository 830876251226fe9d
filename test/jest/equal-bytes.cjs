/* global expect */

// Jest compares byte arrays element by element, which takes seconds per megabyte. This tester
// recognises equal arrays quickly, and leaves all other comparisons and their messages to Jest.
const { isUint8Array } = require('node:util').types;

expect.addEqualityTesters([
  (a, b) => {
    const areBytes = isUint8Array(a) && isUint8Array(b) && a.constructor === b.constructor;
    return areBytes && Buffer.compare(a, b) === 0 ? true : undefined;
  },
]);
