import { statSync } from "node:fs";
import { createSecureContext } from "node:tls";
import { isDeepStrictEqual } from "node:util";
import { readFileNow, readFiles } from "./files.js";
import { checkOptions } from "./values.js";

const nativePort = "7181";
const httpPort = "7184";

/**
 * From `namespace` to `key`, an omitted option comes from its environment variable, such as
 * COX_USER. Secrets are read only from files.
 */
export interface Options {
  /**
   * The servers' HTTP addresses. The default is COXSWAIN_HTTP_SERVERS, then COXSWAIN_SERVERS, then
   * this machine. Port 7181, or none, stands for the HTTP port 7184.
   */
  servers?: string | readonly string[];
  /** Those of the servers to try first, and to return to. */
  preferred?: string | readonly string[];
  /** Move to a preferred or else the nearest server. `preferred` or COXSWAIN_RELOCATE=1 implies it. */
  relocate?: boolean;
  namespace?: string;
  user?: string;
  passwordFile?: string;
  /** Like `passwordFile`, it is read again when the server rejects it. */
  tokenFile?: string;
  /** Enables TLS and names the file of certificates to trust. An https:// address alone uses Node's. */
  ca?: string;
  cert?: string;
  key?: string;
  password?: string;
  token?: string;
  /** Identifies this process in `cox sessions` and `cox why`. */
  name?: string;
  /** How long the session outlives its last renewal: 1 s to 10 minutes, by default 10 s. */
  ttlMs?: number;
  /** How long a call is retried: at most 5 minutes, by default 30 s. */
  timeoutMs?: number;
  /** Receives problems that the client handles by itself. The default is `console.warn`. */
  warn?: (message: string) => void;
}

export interface Credentials {
  readonly authorization?: string;
  readonly tls: { ca?: string; cert?: string; key?: string; allowPartialTrustChain?: boolean };
}

type Read = (file: string) => Buffer;

function variable(name: string): string | undefined {
  return process.env["COXSWAIN_" + name] || process.env["COX_" + name] || undefined;
}

const warnings = new Set<string>();

/** @internal */
export function warnOnce(warn: (message: string) => void, message: string): void {
  if (warnings.has(message)) return;
  warnings.add(message);
  warn(message);
}

function defaultNamespace(warn: (message: string) => void): string | undefined {
  const [chosen, ignored] = [variable("NAMESPACE"), process.env.COX_NAMESPACE];
  if (ignored && ignored !== chosen) {
    warnOnce(warn, `ignoring namespace ${JSON.stringify(ignored)} in COX_NAMESPACE, because COXSWAIN_NAMESPACE is set; give both the same value`);
  }
  return chosen;
}

function warnOfDroppedNamespace(warn: (message: string) => void, used: string | undefined): void {
  for (const name of ["COXSWAIN_SERVERS", "COXSWAIN_HTTP_SERVERS"]) {
    const dropped = /[^/]\/namespaces\/([^/,\s]+)/.exec(process.env[name] ?? "")?.[1];
    if (!dropped || dropped === used) continue;
    return warnOnce(
      warn,
      `ignoring namespace ${JSON.stringify(dropped)} in ${name}, because this client names its own servers; ` +
        "to use it, pass the option namespace or also set COX_NAMESPACE",
    );
  }
}

function flag(name: string): boolean {
  const value = (process.env[name] ?? "").trim().toLowerCase();
  if (["", "0", "false"].includes(value)) return false;
  if (["1", "true"].includes(value)) return true;
  throw new RangeError(`${name} must be 1, true, 0 or false, not ${JSON.stringify(process.env[name])}`);
}

/** The URLs of the servers that "coxswain/testing" is running. */
export const testServers = new Set<string>();

export class Settings {
  readonly urls: string[];
  readonly preferred: string[];
  readonly relocate: boolean;
  /** There is a client certificate, and the files can be read again, unlike a pipe. */
  readonly renewable: boolean;
  readonly name?: string;
  readonly ttlMs: number;
  readonly timeoutMs: number;
  readonly warn: (message: string) => void;
  namespace?: string;
  #credentials: Credentials = { tls: {} };
  readonly #isDefault: boolean;
  readonly #login: Options;
  readonly #tlsFiles: Pick<Options, "ca" | "cert" | "key">;

  constructor(options: Options) {
    checkOptions(options, "servers preferred relocate namespace user passwordFile tokenFile ca cert key password token name ttlMs timeoutMs warn");
    for (const [name, value] of Object.entries(options)) {
      if (value === "") throw new RangeError(`${name} is empty; give it a value or omit it`);
    }
    const { ttlMs = 10_000, timeoutMs = 30_000, warn = (message) => console.warn("coxswain:", message) } = options;
    if (!(ttlMs >= 1000 && ttlMs <= 600_000)) throw new RangeError(`ttlMs must be 1000 to 600000, not ${ttlMs}`);
    // The cluster remembers a write for ten minutes.
    if (!(timeoutMs > 0 && timeoutMs <= 300_000)) throw new RangeError(`timeoutMs must be 1 to 300000, not ${timeoutMs}`);
    [this.ttlMs, this.timeoutMs, this.warn, this.name] = [ttlMs, timeoutMs, warn, options.name];
    this.namespace = options.namespace ?? defaultNamespace(warn);
    this.#login = loginOf(options);
    const cert = options.cert ?? variable("CERT");
    this.#tlsFiles = { ca: options.ca ?? variable("CA"), cert, key: options.key ?? variable("KEY") ?? cert };

    const native = process.env.COXSWAIN_SERVERS || "127.0.0.1";
    const servers = options.servers ?? (process.env.COXSWAIN_HTTP_SERVERS || native);
    const root = options.servers === undefined && /(?<![:/])\/[^,]*/.exec(native);
    if (root) this.#url("COXSWAIN_SERVERS" + root[0].trim()); // its namespace applies to either list
    this.#isDefault = !options.servers;
    this.urls = this.#urls(servers);
    if (options.servers && !options.namespace && this.namespace === variable("NAMESPACE")) warnOfDroppedNamespace(warn, this.namespace);
    const preferred = this.#urls(options.preferred ?? []);
    this.preferred = this.urls.filter((url) => preferred.includes(url));
    this.relocate = options.relocate ?? (flag("COXSWAIN_RELOCATE") || this.preferred.length > 0);
    if (this.urls.length === 0) throw new RangeError("the list of servers is empty");
    // Programs expect the constructor to report faulty files. No later read blocks.
    this.#credentials = { authorization: this.#parseLogin(readFileNow), tls: this.#parseTLS(readFileNow) };
    this.renewable = Boolean(cert) && namesOf(this.#tlsFiles).every((file) => statSync(file, { throwIfNoEntry: false })?.isFile());
  }

  /** Keeps a test from reaching the developer's own cluster through the default servers. */
  checkIsolated(): void {
    if (testServers.size === 0 || !this.#isDefault || this.urls.every((url) => testServers.has(url))) return;
    throw new Error(`a test server is running, but this client defaults to ${this.urls[0]}; pass it an address, or use server.client()`);
  }

  get credentials(): Credentials {
    return this.#credentials;
  }

  async reloadLogin(): Promise<void> {
    const { passwordFile, tokenFile } = this.#login;
    const authorization = this.#parseLogin(await readFiles(namesOf({ passwordFile, tokenFile })));
    this.#credentials = { ...this.#credentials, authorization };
  }

  async reloadTLS(): Promise<void> {
    this.adoptTLS(await this.readTLS());
  }

  /** The TLS settings remain the same object unless they have changed. */
  adoptTLS(tls: Credentials["tls"]): void {
    if (!isDeepStrictEqual(tls, this.#credentials.tls)) this.#credentials = { ...this.#credentials, tls };
  }

  async readCertificate(): Promise<string | undefined> {
    const { cert } = this.#tlsFiles;
    return cert && readPEM(cert, await readFiles([cert]));
  }

  async readTLS(): Promise<Credentials["tls"]> {
    return this.#parseTLS(await readFiles(namesOf(this.#tlsFiles)));
  }

  #parseTLS(read: Read): Credentials["tls"] {
    const files = Object.entries(this.#tlsFiles).filter(([, file]) => file);
    const tls: Credentials["tls"] = Object.fromEntries(files.map(([name, file]) => [name, readPEM(file, read)]));
    if (tls.ca) tls.allowPartialTrustChain = true; // it may be an intermediate
    if (isDeepStrictEqual(tls, this.#credentials.tls)) return this.#credentials.tls;
    try {
      createSecureContext(tls);
    } catch (cause) {
      throw new RangeError(`cannot load ${files.map(([, file]) => file).join(", ")}: ${cause}`, { cause });
    }
    return tls;
  }

  #parseLogin(read: Read): string | undefined {
    const { user, passwordFile, tokenFile } = this.#login;
    const token = tokenFile ? readSecret(tokenFile, read) : this.#login.token;
    const password = passwordFile ? readSecret(passwordFile, read) : this.#login.password;
    if (!token) return password && "Basic " + Buffer.from(`${user}:${password}`).toString("base64");
    // The error of an invalid header could quote the token.
    if (!/^[!-~]+$/.test(token.trim())) throw new RangeError("the token contains a space, control or non-ASCII character");
    if (/^["']/.test(token.trim())) throw new RangeError("the token is in quotes; remove them");
    return "Bearer " + token.trim();
  }

  #urls(servers: string | readonly string[]): string[] {
    return (typeof servers === "string" ? servers.split(",") : servers).map((address) => this.#url(address.trim()));
  }

  #url(address: string): string {
    const secure = Boolean(this.#tlsFiles.ca ?? this.#tlsFiles.cert);
    const match = /^(?:(https?):\/\/)?(\[[\da-f:.]+\]|[^\s/:@?#[\]]+)(?::(\d+))?(?:\/namespaces\/([^/?#]+))?\/?$/i.exec(address);
    if (!match) throw new RangeError("invalid server address; want HOST, HOST:PORT or an http(s) URL, and no path but /namespaces/NAME");
    const [, scheme, host, port, namespace] = match;
    if (secure && scheme?.toLowerCase() === "http") throw new RangeError(`${address} is plaintext, but a CA or certificate is configured`);
    if (namespace && (this.namespace ??= namespace) !== namespace) throw new RangeError(`${address} is not in namespace ${this.namespace}`);
    const chosen = port === nativePort || (!port && !scheme) ? httpPort : port;
    return new URL(`${scheme ?? (secure ? "https" : "http")}://${host}${chosen ? ":" + chosen : ""}`).origin;
  }
}

function loginOf(options: Options): Options {
  const { user = variable("USER"), password, token } = options;
  let { passwordFile, tokenFile } = options;
  if (!(password ?? token ?? passwordFile ?? tokenFile)) [passwordFile, tokenFile] = [variable("PASSWORD_FILE"), variable("TOKEN_FILE")];
  const secrets = [password, token, passwordFile, tokenFile].filter(Boolean).length;
  if (secrets > 1) throw new RangeError("give only one password or token");
  if (!(token ?? tokenFile) && Boolean(user) !== Boolean(secrets)) throw new RangeError("a user and a password must be given together");
  return { user, password, token, passwordFile, tokenFile };
}

function namesOf(files: Record<string, string | undefined>): string[] {
  return Object.values(files).filter((file): file is string => Boolean(file));
}

function decode(content: Buffer, fatal: boolean): string {
  const encoding = { fffe: "utf-16le", feff: "utf-16be" }[content.toString("hex", 0, 2)] ?? "utf-8";
  return new TextDecoder(encoding, { fatal }).decode(content).replace(/\r\n?/g, "\n"); // also drops a byte order mark
}

function readPEM(file: string, read: Read): string {
  // Comments may be in any encoding, and each of several concatenated files may have a byte order mark.
  const text = decode(read(file), false).replaceAll("\uFEFF", "");
  if (!text.includes("-----BEGIN ")) throw new RangeError(`${file} is not a PEM file`);
  return text.replaceAll("----------BEGIN ", "-----\n-----BEGIN "); // concatenated without a final newline
}

function readSecret(file: string, read: Read): string {
  const content = read(file);
  let secret: string | undefined;
  try {
    [secret] = decode(content, true).split("\n");
  } catch {
    // reported below
  }
  // UTF-16 without a byte order mark contains zeros.
  if (secret === undefined || secret.includes("\0")) throw new RangeError(`${file} is not UTF-8 text; save it as UTF-8`);
  if (!secret) throw new RangeError(`${file}: the first line is empty; it must be the password or token`);
  return secret;
}
