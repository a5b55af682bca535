// The decisions about what an error means. Both clients test them against one table of cases.

/** Why an attempt got no response. */
export type Cause =
  | "unreachable" // no connection
  | "untrusted" // one side rejected the other's certificate
  | "broken" // a new connection ended, or the response was malformed
  | "silent" // no response, neither to this request nor to others
  | "slow" // no response, although the server responds to other requests
  | "stale" // a reused connection ended
  | "local" // this process lacks a resource, such as file descriptors
  | "aborted"; // by a failover, the call's timeout or signal, or close

export interface Verdict {
  /** Retry on this server, retry on the next one, retry if the credentials have changed, or fail. */
  action: "retry" | "switch" | "reload" | "fail";
  /** Whether this attempt or an earlier one may have been applied. */
  uncertain: boolean;
}

/** Judges an attempt that got no response. */
export function afterFailure(cause: Cause, sent: boolean, uncertain: boolean): Verdict {
  const action = ["unreachable", "untrusted", "broken", "silent"].includes(cause) ? "switch" : "retry";
  return { action, uncertain: uncertain || (sent && cause !== "untrusted") };
}

const aboutRequest = [413, 414, 429, 431]; // a proxy that works has found the request too large or too frequent

/**
 * Judges an error response. Its code is empty if it came from a proxy. Once a server has been reached,
 * the address is known to be right, so a proxy's response means an outage.
 */
export function afterResponse(status: number, code: string, outcome: string | undefined, uncertain: boolean, reached: boolean): Verdict {
  const proxyFailed = code === "" && (status >= 500 || (reached && !aboutRequest.includes(status)));
  const unknown = outcome === "unknown" || ["AlreadyApplied", "Forgotten"].includes(code) || proxyFailed;
  // NotReached comes from an up-to-date server, so the others would report it too.
  const serverFailed = [502, 503, 504].includes(status) && code !== "NotReached";
  if (proxyFailed || serverFailed) return { action: "switch", uncertain: uncertain || unknown };
  if (status === 429 || code === "SessionMoved") return { action: "retry", uncertain: uncertain || unknown };
  // These are recorded under the idempotency key, or every attempt gets them.
  const conclusive = ["BadArguments", "QuotaExceeded"].includes(code) || (code !== "" && [404, 409, 412, 413].includes(status));
  return { action: status === 401 ? "reload" : "fail", uncertain: unknown || (uncertain && !conclusive) };
}

/**
 * Decides how work under a hold ends: with its own result or error, a HoldLostError, or an
 * OutcomeUnknownError. unsettled means that the outcome of one of its writes is unknown.
 */
export function afterBlock(lost: boolean, unsettled: boolean, raisedUnknown: boolean): "keep" | "lost" | "unknown" {
  if (raisedUnknown || !lost) return "keep";
  return unsettled ? "unknown" : "lost";
}
