/** The base of all errors. Except for {@link OutcomeUnknownError}, the failed call changed nothing. */
export class CoxswainError extends Error {
  override name = this.constructor.name;
  /** The server's stable error code, or empty if the client raised the error. */
  code = "";
  /** The node at fault. */
  path?: string;
  /** The index of the failed operation in its branch of a transaction. */
  operation?: number;
  /** The transaction as of which `get` found no node. */
  zxid = 0n;
}

/** An argument is invalid or too large. */
export class BadRequestError extends CoxswainError {}
/** The node or configuration does not exist. */
export class NoNodeError extends CoxswainError {}
/** The node exists already. */
export class NodeExistsError extends CoxswainError {}
/** The node has children. */
export class NotEmptyError extends CoxswainError {}
/** A version, czxid or mzxid guard failed. */
export class ConflictError extends CoxswainError {}
/** A configuration's value is not JSON or violates its schema, or the schema itself is invalid. */
export class InvalidError extends CoxswainError {}
/** The credentials, or the server's certificate, were rejected. */
export class AuthFailedError extends CoxswainError {}
/** The user lacks a permission. */
export class NoAuthError extends CoxswainError {}
/** The cluster is out of disk or memory, or a quota is used up. */
export class NoSpaceError extends CoxswainError {}
/** The session has ended with its ephemeral nodes. The next call opens a new one. */
export class SessionExpiredError extends CoxswainError {}
/** A lock, leadership, permit or queue item is no longer certain to be held. */
export class HoldLostError extends CoxswainError {
  /** Earlier commits, also through nested holds, which remain applied. Do not repeat their work. */
  commits = 0;
}
/** Others kept the lock, or the queue stayed empty, until the timeout. */
export class WaitTimeoutError extends CoxswainError {}
/** No server completed the request within the client's timeout. */
export class UnavailableError extends CoxswainError {}
/** The write may have been applied, or may still be, but at most once. */
export class OutcomeUnknownError extends UnavailableError {}
/** The client was closed. */
export class ClosedError extends CoxswainError {}
