// Ids as the server makes them: 26 characters that sort by the time they were made
// (https://github.com/ulid/spec).

const DIGITS = '0123456789ABCDEFGHJKMNPQRSTVWXYZ';
const TIME_N = 10;
const RANDOM_N = 16;

let lastMs = 0;
/** The values of the last id's digits. */
const last = new Uint8Array(TIME_N + RANDOM_N);

/** Each id is greater than the one before, also within a millisecond, or if the clock goes back. */
export function ulid(now = Date.now()) {
  if (now > lastMs) {
    lastMs = now;
    for (let n = TIME_N - 1, rest = now; n >= 0; n--, rest = Math.floor(rest / 32)) last[n] = rest % 32;
    last.set(crypto.getRandomValues(new Uint8Array(RANDOM_N)).map((byte) => byte % 32), TIME_N);
  } else {
    const n = last.findLastIndex((digit) => digit < 31);
    last[n]++;
    last.fill(0, n + 1);
  }
  return Array.from(last, (digit) => DIGITS[digit]).join('');
}
