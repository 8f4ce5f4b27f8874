// Import this before zod.js. An assignment in the test itself would run after all its imports.

process.env.CORACLE_ZOD = 'zod-oldest';
