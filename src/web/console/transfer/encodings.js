// The encodings that a user can choose for a file. The rules are the node's: a byte order mark names the encoding.
// Without one, the user names it, or else it is UTF-8. Nothing is guessed.

/** The node's name of each encoding, and where it is usual. */
const PLACES = {
  'windows-1252': 'Western Europe and the Americas',
  'windows-1250': 'Central Europe',
  'windows-1251': 'Cyrillic',
  'windows-1253': 'Greek',
  'windows-1254': 'Turkish',
  'windows-1255': 'Hebrew',
  'windows-1256': 'Arabic',
  'windows-1257': 'Baltic',
  'windows-874': 'Thai',
  cp932: 'Japanese, Shift-JIS',
  gbk: 'Simplified Chinese',
  big5: 'Traditional Chinese',
  cp949: 'Korean',
  macintosh: 'Mac Roman',
  'utf-16le': 'Unicode without a byte order mark',
  'utf-16be': 'Unicode without a byte order mark, big-endian',
};
/** A node reads these in CSV files, but no browser does. */
const PLACES_FOR_CSV = { cp850: 'DOS in Western Europe' };
/** @type {Record<string, string>} */
const BROWSER_NAMES = { cp932: 'shift_jis', cp949: 'euc-kr', cp850: 'utf-8' };

/** The values and texts of a list to choose from. @param {boolean} isCsv */
export const encodingChoices = (isCsv) => [
  ['', 'UTF-8'],
  ...Object.entries({ ...PLACES, ...(isCsv && PLACES_FOR_CSV) }).map(([name, place]) => [name, `${place} (${name})`]),
];

/** The encoding of a file by its byte order mark, or else the chosen one, as TextDecoder names it.
 * @param {Blob} file @param {string} [chosen] */
export async function encodingOf(file, chosen = 'utf-8') {
  const [first, second, third] = new Uint8Array(await file.slice(0, 3).arrayBuffer());
  if (first === 0xef && second === 0xbb && third === 0xbf) return 'utf-8';
  if (first === 0xff && second === 0xfe) return 'utf-16le';
  if (first === 0xfe && second === 0xff) return 'utf-16be';
  return BROWSER_NAMES[chosen] ?? chosen;
}

/** @param {string} subject such as "Line 3" @param {string} [chosen] @returns {Question} */
export const encodingQuestion = (subject, chosen = 'UTF-8') => ({
  detail:
    `${subject} is not text in ${chosen}. Save the file as UTF-8, or choose its encoding. ` +
    'Then check the letters in the preview.',
  choices: [{ label: 'Encoding', parameter: 'encoding' }],
});

/** @param {Question} question */
export const asksForEncoding = ({ choices }) => choices[0]?.parameter === 'encoding';
