// The programs in the manual. The blocks of one language on a page are one program.

import { readFileSync } from 'node:fs';

const BLOCK = /^```(\w*)\n([^]*?)^```$/gm;
const FIRST_PROGRAMS = { js: 'docs/clients.md', python: 'docs/python.md' };

/** The pages that have a program, by its language. */
export const PROGRAMS = {
  js: [
    'docs/clients.md', 'docs/relations.md', 'docs/reports.md', 'docs/transactions.md', 'docs/recipes.md',
    'docs/reference/clients.md', 'docs/reference/frameworks.md',
  ],
  python: ['docs/python.md', 'docs/reports.md', 'docs/transactions.md', 'docs/reference/python.md'],
};

function blocksOf(page, language) {
  const text = readFileSync(new URL(`../../../${page}`, import.meta.url), 'utf8');
  const blocks = [...text.matchAll(BLOCK)].flatMap(([, kind, block]) => (kind === language ? [block] : []));
  if (text.includes('continue the first program')) blocks.unshift(blocksOf(FIRST_PROGRAMS[language], language)[0]);
  return blocks;
}

export const programOf = (page, language) => blocksOf(page, language).join('');
