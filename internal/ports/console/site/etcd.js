// @ts-check
// The names of etcd keys' nodes are escaped. Package keyspace defines the encoding.

/**
 * holdsKeys reports whether the children of a node are etcd keys.
 * @param {string} path
 * @returns {boolean}
 */
export const holdsKeys = (path) => path.endsWith("/etcd/keys");

/**
 * keyName returns the name of the node that stores an etcd key.
 * @param {string} key
 * @returns {string}
 */
export function keyName(key) {
	if (key === "." || key === "..") return key + "!";
	/** @param {number} byte */
	const escape = (byte) => (byte > 0x21 && byte < 0x7d ? String.fromCharCode(byte) : (byte <= 0x21 ? "!" : "}") + byte.toString(16).padStart(2, "0"));
	return Array.from(new TextEncoder().encode(key), escape).join("").replaceAll("/", ".~");
}

/**
 * holdsLeases reports whether a node is an etcd lease or their folder.
 * @param {string} path
 * @returns {boolean}
 */
export const holdsLeases = (path) => /^(\/namespaces\/[^/]+)?\/etcd\/leases(\/|$)/.test(path);

/**
 * displayName returns the etcd key that a child of parent stores, or else the child's name.
 * @param {string} parent
 * @param {string} name
 * @returns {string}
 */
export function displayName(parent, name) {
	if (!holdsKeys(parent)) return name;
	if (name === ".!" || name === "..!") return name.slice(0, -1);
	const text = name.replaceAll(".~", "/");
	try {
		return decodeURIComponent(text.replaceAll("%", "%25").replace(/[!}]/g, "%"));
	} catch {
		return text; // a binary key keeps its escapes
	}
}
