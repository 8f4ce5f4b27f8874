// The part of the JavaScript client that sends and repeats requests. The whole client is larger than the console.

export { Cluster } from '../../../sdk/js/src/cluster.js';
