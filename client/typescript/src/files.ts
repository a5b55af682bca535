import { readFile } from "node:fs/promises";

/** Reads in progress, by file. Each occupies one of the four threads that Node has for files and lookups. */
const reading = new Map<string, Promise<Buffer>>();

/** Reads files one after another, and joins any read of the same file that another client has begun. */
export async function readFiles(files: string[]): Promise<(file: string) => Buffer> {
  const contents = new Map<string, Buffer>();
  for (const file of files) {
    const read = reading.get(file) ?? readFile(file).finally(() => reading.delete(file));
    reading.set(file, read);
    contents.set(file, await read);
  }
  return (file) => contents.get(file)!;
}
