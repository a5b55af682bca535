// @ts-check
// The names of etcd keys' nodes are escaped. Package keyspace defines the encoding.

/**
 * holdsKeys reports whether the children of a node are etcd keys.
 * @param {string} path
 * @returns {boolean}
 */
export const holdsKeys = (path) => path.endsWith("/etcd/keys");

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
