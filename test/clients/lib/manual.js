// The programs in the manual. The blocks of one language on a page are one program.

import { readFileSync } from 'node:fs';

const BLOCK = /^```(\w*)\n([^]*?)^```$/gm;

/** The pages that have a program, by its language. */
export const PROGRAMS = {
  js: [
    'docs/clients.md', 'docs/relations.md', 'docs/reports.md', 'docs/transactions.md', 'docs/recipes.md',
    'docs/reference/clients.md', 'docs/reference/zod.md', 'docs/reference/frameworks.md',
  ],
  // docs/reference/pydantic.md needs SQLModel, so sdk/test_model_manual.py runs it.
  python: [
    'docs/python.md', 'docs/reports.md', 'docs/transactions.md', 'docs/reference/python.md',
    'docs/reference/python-validators.md',
  ],
};

export function programOf(page, language) {
  const text = readFileSync(new URL(`../../../${page}`, import.meta.url), 'utf8');
  return [...text.matchAll(BLOCK)].flatMap(([, kind, block]) => (kind === language ? [block] : [])).join('');
}
