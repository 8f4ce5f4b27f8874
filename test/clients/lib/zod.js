// The zod of the model tests: the newest version, or the package that CORACLE_ZOD names.

const name = process.env.CORACLE_ZOD ?? 'zod';

export const { z } = await import(name);
export const mini = await import(`${name}/mini`);
