module.exports = require('./load.cjs')('../coracle.js');
