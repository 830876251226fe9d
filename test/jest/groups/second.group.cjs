require('./group.cjs').loadGroup(1, require('@jest/globals'));
