module.exports = require('./load.cjs')('../adapters/better-auth.js');
