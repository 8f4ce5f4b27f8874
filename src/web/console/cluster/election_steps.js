// The kinds of rows in the election's diagram, and their words.

/** The lane of the election address. No node's name has a space. */
export const PORT = 'UDP port';

/** @param {number} step of the eight, or 0 @param {string} label on the arrow or the lane
 * @param {string} title beside the row @param {string} help in the opened row */
const kind = (step, label, title, help) => ({ step, label, title, help });

/** Actions that do not depend on each other are drawn in the order of this table. */
export const ACTIONS = {
  gone: kind(0, 'gone', 'The leader is gone',
    'The leader\'s connection ended, so its followers did not wait for a timeout.'),
  silent: kind(0, 'silent', 'The leader falls silent',
    'No heartbeat came from the leader for an election timeout.'),
  transfer: kind(0, 'take over', 'The leader hands over',
    'The leader brings a voter up to date, and tells it to ask for votes at once.'),
  resigned: kind(0, 'steps down', 'The old leader steps down',
    'A leader steps down when it learns of a newer term, or when it cannot commit writes.'),
  bind: kind(1, 'bind', 'Try to bind the port',
    'Every node without a leader tries to bind the same UDP port, the election address.'),
  bindOwn: kind(1, 'binds', 'Each binds its own port',
    'With --peers, each node binds an election address of its own.'),
  bound: kind(2, 'bound', 'One node gets the port',
    'Only one node can hold the port. It creates a new cluster or, in an existing cluster, asks for votes first.'),
  first: kind(2, 'goes first', 'One node goes first',
    'With --peers, the lowest address creates the cluster. Later, the voters ask for votes in the order of their ids.'),
  founds: kind(0, 'leader', 'Create the cluster',
    'The node has found no existing cluster. It creates one, and leads term 1 without a vote.'),
  taken: kind(3, 'in use', 'The port is in use',
    'A node that finds the port in use becomes a follower, unless it wins the vote.'),
  yields: kind(3, 'follows', 'Become a follower',
    'The node leaves the leadership to another node.'),
  preVote: kind(0, 'pre-vote', 'Check for a majority',
    'A node first asks whether a majority would elect it. The replies are not logged, so they are not drawn.'),
  request: kind(0, 'vote for me', 'Ask for votes',
    'A candidate starts a new term, votes for itself, and asks all voters. Arrows go to the voters that replied.'),
  vote: kind(0, 'yes', 'Grant the vote',
    'A voter has one vote in a term. It votes only for a candidate whose log is at least as new as its own.'),
  refusal: kind(0, 'no', 'Refuse the vote',
    'A voter refuses if it has already voted in this term, or if its log is newer than the candidate\'s.'),
  leads: kind(0, 'leader', 'The winner leads',
    'A candidate leads as soon as a majority has voted for it. The vote decides, whichever node holds the port.'),
  step_4: kind(4, 'ACCEPT', 'Accept the leader',
    'A follower repeats ACCEPT until a leader answers. The arrow stands where the leader answered.'),
  step_5: kind(5, 'CREDENTIALS', 'Leader\'s address and token',
    'The leader answers with its HTTP address and its token for writes.'),
  step_6: kind(6, 'CREDENTIALS', 'Follower\'s address and token',
    'The follower sends its own HTTP address and token. It takes the log only from a node that has this token.'),
  step_7: kind(7, 'SAVED', 'The leader saves them',
    'The leader saves the follower\'s credentials, and starts to send it every write.'),
  serves: kind(8, 'reads', 'Serve HTTP',
    'A new leader opens its HTTP port at once, and a follower after step 7. A running node keeps its port open.'),
};
