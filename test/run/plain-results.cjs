/**
 * Drops the error objects from Jest's results; their messages stay. The error of an `execFileSync`
 * that timed out refers to itself, and Jest would then write no results for any suite.
 */
module.exports = (results) => {
  for (const suite of results.testResults) {
    for (const test of suite.testResults) test.failureDetails = [];
  }
  return results;
};
