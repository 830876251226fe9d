/**
 * Removes the error objects from Jest's results and keeps their messages. The error of an
 * `execFileSync` call that timed out is circular, and Jest would fail to write any results as JSON.
 */
module.exports = (results) => {
  for (const suite of results.testResults) {
    for (const test of suite.testResults) test.failureDetails = [];
  }
  return results;
};
