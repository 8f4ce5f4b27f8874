module.exports = require('./load.cjs')('../adapters/keyv.js');
