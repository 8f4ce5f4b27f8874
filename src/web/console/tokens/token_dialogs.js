// The dialogs that make, change, renew and remove tokens, and close the cluster.

import { signOut } from '../frame/account.js';
import { ActionDialog, radios, VERBATIM } from '../shared/action_dialog.js';
import { collectionNames, load } from '../shared/collections.js';
import { CurlLine } from '../shared/curl_line.js';
import { Dialog } from '../shared/dialog.js';
import { button, make, say } from '../shared/dom.js';
import { tell } from '../shared/notices.js';
import { hasCode } from '../shared/request.js';
import { isSignedInAs, rights } from '../shared/rights.js';
import { signIn } from '../shared/sign_in.js';
import { keepToken, token } from '../shared/token.js';
import { isManagerProven, knownTokens, lineOf, loadTokens, makeToken } from './token_requests.js';
import { send, sendRemoval, tokenRequest } from './token_requests.js';
import { DAY_S, rightsText, spanOf } from '../shared/written.js';

const LIFETIMES_S = [1, 7, 30, 90, 365].map((days) => days * DAY_S);
const NAME = { ...VERBATIM, required: true, maxlength: 64 };
const ONCE = 'Copy the token now, and keep it safe. It is never shown again.';
const ON_A_HOST = "'sudo coracle token add' on a host of the cluster";

/** The renewal of this window's token, with both texts, if this window has made it.
 * @type {{made?: string, former: string, latter: string} | undefined} */
let ownRenewal;

/** @param {string} text */
const warning = (text) => make('p', { class: 'warning' }, text);

/** @param {string} name */
const grantOf = (name) => knownTokens().find((grant) => grant.name === name);

/** What it means if this window's token ends or loses its rights. @param {string} name */
function lockOutWarning(name) {
  if (rights().name === '') return warning('If you are signed in with this token, you may lose access.');
  const lasting = knownTokens().filter(({ expires_in }) => (expires_in ?? Infinity) > DAY_S);
  const hasOther = lasting.some((grant) => grant.may === 'manage' && grant.name !== name);
  const rest = hasOther ? '' : ` No other lasting token may manage: without it, only ${ON_A_HOST} gets you back in.`;
  return isSignedInAs(name) && warning(`You are signed in with this token.${rest}`);
}

/** @param {Grant} [grant] undefined: of a new token */
function lifetimeField(grant) {
  const select = make(
    'select',
    {},
    grant?.expires_in !== undefined && make('option', { value: 'keep' }, `in ${spanOf(grant.expires_in)}, as before`),
    make('option', { value: '' }, 'never'),
    ...LIFETIMES_S.map((seconds) => make('option', { value: seconds }, `in ${spanOf(seconds)}`)),
  );
  const never = grant?.expires_in === undefined ? undefined : null;
  const value = () => (select.value === 'keep' ? undefined : Number(select.value) || never);
  return { element: make('label', {}, 'Expires', select), value };
}

/** Says all that a token may do. @param {Grant} grant */
function rightsSentence(grant) {
  const isInAll = ['read', 'write'].includes(grant.may) && !grant.collections;
  const subject = grant.name === 'anyone' ? 'Requests without a token' : 'The token';
  return `${subject} may ${rightsText(grant)}${isInAll ? ' in all collections' : ''}.`;
}

/** Whether a name or a prefix of a token's limit fits a listed collection. @param {string} name */
const isListed = (name) =>
  collectionNames().some((other) => (name.endsWith('*') ? other.startsWith(name.slice(0, -1)) : other === name));

/** @param {Grant} [grant] undefined: of a new token */
function rightsFields(grant) {
  /** @type {[string, string, string][]} */
  const choices = [
    ['nothing', 'do nothing', ''],
    ['watch', 'watch', "the cluster's state and metrics"],
    ['read', 'read', 'also documents and backups'],
    ['write', 'write', 'also change documents and indexes'],
    ['manage', 'manage', 'also tokens and members'],
  ];
  const right = radios('Rights', choices.slice(grant ? 0 : 1), grant?.may ?? 'read');
  const names = make('input', { ...VERBATIM, placeholder: 'all', value: grant?.collections?.join(', ') });
  const limit = make('label', {}, 'Only in these collections', names, make('small', {}, 'Such as: items, carts-*'));
  const lifted = warning(`This right covers all collections, so the limit to ${grant?.collections?.join(', ')} ends.`);
  const isLater = make('input', { type: 'checkbox' });
  const later = make('label', { class: 'check', hidden: true }, isLater, 'Allow collections that do not exist yet');
  const sentence = make('p', { class: 'about' });

  /** Returns undefined for all collections. A text without a name stays as it is, so that a node refuses it too. */
  const listed = () => {
    const typed = limit.hidden || names.value === '' ? ['*'] : (names.value.match(/[^\s,]+/g) ?? [names.value]);
    return typed.join() === '*' ? undefined : [...typed];
  };
  const hasNoName = () => !limit.hidden && /^[\s,]+$/.test(names.value);
  const showLimit = () => {
    limit.hidden = !['read', 'write'].includes(right.value());
    later.hidden ||= limit.hidden;
    lifted.hidden = !grant?.collections || !['watch', 'manage'].includes(right.value());
    const chosen = { name: grant?.name ?? '', may: right.value(), collections: listed() };
    say(sentence, hasNoName() ? '' : rightsSentence(chosen));
  };
  for (const element of [right.element, names]) element.addEventListener('input', showLimit);
  showLimit();
  const value = () => {
    // A token that may do nothing keeps its collections, for the time when it gets a right again.
    if (right.value() === 'nothing') return { may: 'nothing' };
    return { may: right.value(), collections: listed() ?? (grant?.collections && ['*']) };
  };

  /** Throws if the limit looks like a slip. A node takes any name, since a program may make its collection later. */
  const check = async () => {
    if (hasNoName()) throw new Error('Name the collections, or empty the field for all collections.');
    const added = listed()?.filter((name) => !grant?.collections?.includes(name)) ?? [];
    if (added.every(isListed) || isLater.checked) return;
    await load();
    const unknown = added.find((name) => !isListed(name));
    if (unknown === undefined) return;
    const alike = collectionNames().find((name) => name.toLowerCase() === unknown.toLowerCase());
    later.hidden = false;
    const advice = alike ? `Did you mean ${alike}?` : 'Correct the name, or tick the box.';
    throw new Error(`No listed collection fits ${unknown}. ${advice}`);
  };
  return { elements: [right.element, limit, later, grant?.collections && lifted, sentence], value, check };
}

/** The text of a new token, with a button that copies it. @param {Grant} grant */
function tokenText(grant) {
  const line = new CurlLine('The new token');
  line.element.classList.add('secret');
  line.button.setAttribute('aria-description', 'the new token');
  line.show(grant.token ?? '');
  return line;
}

/** @param {Grant} grant @param {string} [more] to say about it */
function showToken(grant, more = '') {
  const window = new Dialog(`The token ${grant.name}`, 'transfer');
  const text = tokenText(grant);
  const done = make('footer', { class: 'actions' }, button('Done', () => window.close(), { class: 'main' }));
  const about = make('p', { role: 'status' }, ONCE);
  window.hasUnsaved = () => true;
  window.mayLeave = () => {
    say(about, `${ONCE} Then press Done.`); // a slip on Escape must not lose the token
    return false;
  };
  window.open(about, text.element, make('p', {}, rightsSentence(grant)), more !== '' && make('p', {}, more), done);
  text.button.focus();
}

/** Makes a token, and hands it to `show`. If its text is lost on the way, says so and offers to replace it.
 * @param {ActionDialog} dialog @param {TokenRequest} request @param {string} name
 * @param {number} before how many tokens had that name @param {(grant: Grant) => void} show */
async function makeAndShow(dialog, request, name, before, show) {
  const grant = await makeToken(request, name, before);
  if (grant) {
    dialog.close();
    return show(grant);
  }
  const text =
    `There is a new token for ${name}, but its text has not arrived here. ` +
    'Unless somebody else has just made it, nobody has seen it. ';
  const replace = () =>
    dialog.submit(async () => {
      await sendRemoval(tokenRequest('DELETE', before === 0 ? [name] : [name, 'latter']));
      await makeAndShow(dialog, request, name, before, show);
    });
  if (dialog.closing.signal.aborted) return tell(text, 'Replace it', replace);
  return dialog.say(make('p', { class: 'warning' }, text, button('Replace it', replace, { class: 'link' })));
}

/** A dialog that adds a token. @param {string} title @param {HTMLInputElement} name @param {() => object} fields
 * @param {(grant: Grant) => void} show @param {() => Promise<void>} [check] throws if the fields are wrong */
function adding(title, name, fields, show, check) {
  const taken = new Set(knownTokens().map((grant) => grant.name));
  const request = () => tokenRequest('POST', [], { name: name.value, ...fields() });
  return new ActionDialog(title, 'Make the token', {
    line: () => lineOf(request()),
    act: async (dialog) => {
      const [checked, before] = [request(), taken.has(name.value) ? Infinity : 0];
      await check?.();
      await makeAndShow(dialog, checked, name.value, before, show);
    },
  });
}

export function openNewToken() {
  const name = make('input', NAME);
  const [right, lifetime] = [rightsFields(), lifetimeField()];
  const more = knownTokens()[0].may === 'manage' ? 'The cluster is still open, so requests need no token yet.' : '';
  const fields = () => ({ ...right.value(), expires_in: lifetime.value() });
  adding('New token', name, fields, (grant) => showToken(grant, more), right.check).open(
    make('label', {}, 'Name', name),
    ...right.elements,
    lifetime.element,
  );
}

/** @param {Grant} grant */
export function openChange(grant) {
  const { name } = grant;
  const isAnyone = name === 'anyone';
  const [right, lifetime] = [rightsFields(grant), lifetimeField(grant)];
  const first = JSON.stringify(right.value());
  // Rights that were not edited are not sent, or a new expiry would give back what somebody else has taken away.
  const isEdited = () => JSON.stringify(right.value()) !== first;
  const fields = () => ({ ...(isEdited() && right.value()), expires_in: lifetime.value() });
  const request = () => tokenRequest('PATCH', [name], fields());
  let seen = rightsText(grant);
  new ActionDialog(isAnyone ? 'Requests without a token' : `Change ${name}`, 'Save', {
    line: () => lineOf(request()),
    act: async (dialog) => {
      await right.check();
      // A node takes no condition for a token, so the rights are read right before the write.
      const now = isEdited() && (await loadTokens()).find((other) => other.name === name);
      if (now && rightsText(now) !== seen) {
        seen = rightsText(now);
        throw new Error(`Not saved: the rights have changed, and ${name} may now ${seen}. Save again to replace them.`);
      }
      await send(request());
      dialog.close();
      tell(`Changed the rights of ${name}.`);
    },
  }).open(
    isAnyone ? warning('Everybody who can reach a node gets these rights.') : lockOutWarning(name),
    ...right.elements,
    !isAnyone && lifetime.element,
  );
}

/** @param {Grant} grant */
export function openRenewal(grant) {
  const { name } = grant;
  const lifetime = lifetimeField(grant);
  const request = () => tokenRequest('POST', [name], { expires_in: lifetime.value() });
  const show = (/** @type {Grant} */ renewed) => {
    const isOwn = isSignedInAs(name);
    if (isOwn) {
      ownRenewal = { made: renewed.made, former: token(), latter: renewed.token ?? '' };
      keepToken(ownRenewal.latter);
    }
    const next = 'The old token stays valid until you finish the renewal.';
    showToken(renewed, isOwn ? `You are now signed in with the new token. ${next}` : next);
  };
  new ActionDialog(`Renew ${name}`, 'Make the new token', {
    line: () => lineOf(request()),
    act: (dialog) => makeAndShow(dialog, request(), name, 1, show),
  }).open(
    make('p', {}, 'You get a new token with the same rights. Give it to your programs, and then finish the renewal.'),
    lifetime.element,
  );
}

/** @param {string} name @param {'former' | 'latter'} which token is revoked */
export function openRenewalEnd(name, which) {
  const [verb, age] = which === 'former' ? ['Finish', 'old'] : ['Cancel', 'new'];
  const own = isSignedInAs(name) && ownRenewal?.made === grantOf(name)?.made ? ownRenewal : undefined;
  const request = tokenRequest('DELETE', [name, which]);
  new ActionDialog(`${verb} the renewal of ${name}`, `Revoke the ${age} token`, {
    cancelText: 'Keep both tokens', // "Cancel" could mean the renewal
    isDanger: true,
    line: () => lineOf(request),
    act: async (dialog) => {
      if (own) keepToken(which === 'former' ? own.latter : own.former);
      await sendRemoval(request);
      dialog.close();
      tell(`Revoked the ${age} token of ${name}.`);
    },
  }).open(
    make('p', {}, `Programs that use the ${age} token lose its rights at once.`),
    own && make('p', {}, 'You stay signed in, with the other token.'),
    !own && isSignedInAs(name) && warning(`If you are signed in with the ${age} token, you will need the other one.`),
  );
}

/** @param {Grant} grant */
export function openRemoval({ name }) {
  const request = tokenRequest('DELETE', [name]);
  const isOwn = isSignedInAs(name);
  new ActionDialog(`Remove ${name}`, isOwn ? 'Remove token and sign out' : 'Remove token', {
    isDanger: true,
    line: () => lineOf(request),
    act: async (dialog) => {
      await sendRemoval(request).catch((error) => {
        if (!isOwn || !hasCode(error, 'token_needed')) throw error;
      });
      dialog.close();
      if (isOwn) signOut();
      else tell(`Removed ${name}.`);
    },
  }).open(make('p', {}, 'Programs that use this token lose its rights at once.'), lockOutWarning(name));
}

/** The last step of closing the cluster. @param {Grant} [made] the token to sign in with, if one was made for this */
function confirmClosing(made) {
  const request = tokenRequest('PUT', ['anyone'], { may: 'nothing' });
  const { name, expires_in } = made ?? grantOf(rights().name) ?? rights();
  const text = made && tokenText(made);
  const isKept = make('input', { type: 'checkbox', required: true });
  if (made) keepToken(made.token ?? '');
  const window = new ActionDialog('Close the cluster', 'Close the cluster', {
    isDanger: true,
    line: () => lineOf(request),
    act: async (dialog) => {
      if (!(await isManagerProven()))
        throw new Error(`The cluster stays open, because no node confirms that the token ${name} may manage.`);
      await send(request);
      dialog.close();
      tell(`Closed the cluster. You are signed in as ${name}.`);
    },
  });
  window.hasUnsaved = () => made !== undefined && !isKept.checked;
  window.mayLeave = () => {
    // A slip on Escape must not lose the token.
    if (window.hasUnsaved()) window.say(warning('This token is never shown again. Copy it, and tick the box first.'));
    return !window.hasUnsaved();
  };
  window.open(
    make('p', {}, `You are signed in with the token ${name}.${made ? ` ${ONCE}` : ''}`),
    text?.element,
    warning('Programs without a token stop working at once. Give them their tokens first.'),
    expires_in !== undefined && warning(`Your token expires in ${spanOf(expires_in)}.`),
    make('small', {}, `If you lose the token, ${ON_A_HOST} makes another.`),
    make('label', { class: 'check' }, isKept, 'I have a copy of this token'),
  );
  text?.button.focus();
}

export function openClosing() {
  // The list of tokens may know of a removal before the rights do.
  if (isSignedInAs(rights().name) && grantOf(rights().name)) return confirmClosing();
  const name = make('input', { ...NAME, value: grantOf('admin') ? '' : 'admin' });
  const dialog = adding('Close the cluster', name, () => ({ may: 'manage' }), confirmClosing);
  const useOther = () => {
    dialog.close();
    signIn();
  };
  const hasManager = knownTokens().some((grant) => grant.tokens && grant.may === 'manage');
  return dialog.open(
    make('p', {}, 'First make a token that may manage, so that you are not locked out.'),
    hasManager && make('p', {}, 'If you have one, ', button('sign in', useOther, { class: 'link' }), ' instead.'),
    make('label', {}, 'Name', name),
  );
}
