import { closeSync, createReadStream, openSync, readSync } from "node:fs";
import { buffer } from "node:stream/consumers";

const bytesMax = 16 << 20; // so that naming a backup or a device by mistake does not exhaust the memory
const chunkBytes = 16 << 10;

/** Reads in progress, by file. Each occupies one of the four threads that Node has for files and lookups. */
const reading = new Map<string, Promise<Buffer>>();

function checkSize(file: string, content: Buffer): Buffer {
  if (content.length > bytesMax) throw new RangeError(`${file}: larger than 16 MiB; check that this is the right file`);
  return content;
}

async function readFile(file: string): Promise<Buffer> {
  return checkSize(file, await buffer(createReadStream(file, { end: bytesMax }))); // end is inclusive
}

export function readFileNow(file: string): Buffer {
  const [chunks, descriptor] = [[] as Buffer[], openSync(file, "r")];
  try {
    for (let length = 0; length <= bytesMax; length += chunks.at(-1)!.length) {
      const chunk = Buffer.allocUnsafe(chunkBytes);
      chunks.push(chunk.subarray(0, readSync(descriptor, chunk)));
      if (chunks.at(-1)!.length === 0) break;
    }
  } finally {
    closeSync(descriptor);
  }
  return checkSize(file, Buffer.concat(chunks));
}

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
