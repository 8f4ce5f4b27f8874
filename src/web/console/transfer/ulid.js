// Ids as the server makes them: 26 characters that sort by the time they were made
// (https://github.com/ulid/spec).

const DIGITS = '0123456789ABCDEFGHJKMNPQRSTVWXYZ';
const TIME_N = 10;
const RANDOM_N = 16;

export function ulid(now = Date.now()) {
  let time = '';
  for (let rest = now; time.length < TIME_N; rest = Math.floor(rest / 32)) time = DIGITS[rest % 32] + time;
  return (
    time + Array.from(crypto.getRandomValues(new Uint8Array(RANDOM_N)), (byte) => DIGITS[byte % 32]).join('')
  );
}
