// The types of the election's modules. The data flows from election_logs.js through election.js and election_rows.js
// to election_diagram.js.

/** An event of GET /v1/cluster/events, and the node that has logged it. */
interface NodeEvent {
  node: string;
  number: number;
  /** By that node's clock. It is shown, and never compared. */
  time: string;
  name: string;
  term: number | null;
  peer: string | null;
  text: string;
}

/** An event with the term that it belongs to, which most events do not name themselves. */
interface TermEvent extends NodeEvent {
  term: number;
}

/** The subject of one diagram: an election, or a node that joins the leader afterwards. */
interface Episode {
  key: string;
  term: number;
  /** '' while nobody has won. */
  leader: string;
  /** The node that joins; '' in an election. */
  joiner: string;
  /** The events of one node are in the order of its log. There is no order between nodes. */
  events: TermEvent[];
}

/** Why the former leader leads no more. */
interface ElectionCause {
  kind: 'transfer' | 'resigned' | 'silent' | 'gone';
  former: string;
  /** The node that a transfer went to. */
  successor?: string;
  /** A sentence without its full stop. */
  text: string;
  event: TermEvent;
}

type ActionKind = keyof typeof import('./election_steps.js').ACTIONS;

/** Something that one node did: a message, or without receivers a change of its state. */
interface NodeAction {
  kind: ActionKind;
  term: number;
  from: string;
  to: string[];
  /** The events that prove it. */
  events: TermEvent[];
}

/** Actions of one kind, of which none has caused another. */
type DiagramRow = NodeAction[];
