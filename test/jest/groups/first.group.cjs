require('./group.cjs').loadGroup(0, require('@jest/globals'));
