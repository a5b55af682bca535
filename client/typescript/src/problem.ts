import * as errors from "./errors.js";

/** An RFC 9457 problem document. */
export interface Problem {
  code: string;
  detail: string;
  reason?: string;
  path?: string;
  operation?: number;
  outcome?: string;
}

const kinds: Record<string, typeof errors.CoxswainError> = {
  NoNode: errors.NoNodeError,
  NoVersion: errors.NoNodeError,
  NodeExists: errors.NodeExistsError,
  NotEmpty: errors.NotEmptyError,
  BadVersion: errors.ConflictError,
  Mismatch: errors.ConflictError,
  Invalid: errors.InvalidError,
  NotJSON: errors.InvalidError,
  SessionExpired: errors.SessionExpiredError,
  HoldLost: errors.HoldLostError,
  400: errors.BadRequestError,
  401: errors.AuthFailedError,
  403: errors.NoAuthError,
  413: errors.BadRequestError,
  507: errors.NoSpaceError,
};

/** Parses an error response. Another port sends something else, as does a proxy. */
export function parseProblem(status: number, text: string): Problem {
  try {
    const problem = JSON.parse(text) as Partial<Problem>;
    if (typeof problem.code === "string" && typeof problem.detail === "string") return problem as Problem;
  } catch {
    // reported below
  }
  const detail = `HTTP ${status}, not from coxswain's HTTP port: ${JSON.stringify(text.slice(0, 200).trim())}`;
  return { code: "", detail };
}

export function errorOf(status: number, { code, detail, path, operation }: Problem): errors.CoxswainError {
  // The server's hints name query parameters, which callers cannot set.
  detail = detail
    .replace(": ?parents=true ", ": { parents: true } ")
    .replace(/; \?namespace=(\S+) /, '; new Client({ namespace: "$1" }) ')
    .replace(/, or use \?replace=true$/, ", or use another id");
  return Object.assign(new (kinds[code] ?? kinds[status] ?? errors.CoxswainError)(detail), { code, path, operation });
}

/** Reports whether error is the server's response with one of codes. */
export function hasCode(error: unknown, ...codes: string[]): boolean {
  return error instanceof errors.CoxswainError && codes.includes(error.code);
}
