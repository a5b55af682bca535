// The package as a compiler sees it.

import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { test } from "node:test";
import * as coxswain from "coxswain";
import ts from "typescript";
import { shared } from "./cluster.js";

const options = { strict: true, skipLibCheck: true, target: ts.ScriptTarget.ES2022, lib: ["lib.es2022.d.ts"], types: [] };

test("released names exist", () => {
  const program = ts.createProgram(["dist/index.d.ts"], { ...options, module: ts.ModuleKind.CommonJS });
  const checker = program.getTypeChecker();
  const root = checker.getSymbolAtLocation(program.getSourceFile("dist/index.d.ts")!)!;
  const member = (owner: ts.Symbol | undefined, name: string) => {
    if (!owner) return undefined;
    const symbol = owner.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(owner) : owner;
    if (symbol.flags & ts.SymbolFlags.ValueModule) return checker.tryGetMemberInModuleExports(name, symbol);
    return checker.getDeclaredTypeOfSymbol(symbol).getProperty(name);
  };
  for (const name of shared("released.json").typescript as string[]) {
    assert.ok(name.split(".").reduce(member, root), name);
    if (/^(\w+Error|Client|Hold|Item|Registration|op)$/.test(name)) assert.ok(name in coxswain, `import { ${name} }`);
  }
});

test("CommonJS projects compile", (t) => {
  const project = mkdtempSync(join(tmpdir(), "coxswain-"));
  t.after(() => rmSync(project, { recursive: true }));
  mkdirSync(join(project, "node_modules"));
  symlinkSync(resolve("."), join(project, "node_modules/coxswain"));
  const main = join(project, "main.ts");
  const source = [
    'import { Client } from "coxswain";',
    'export { startServer } from "coxswain/testing";',
    'export const sum: Promise<number> = new Client().incr("/a");',
  ];
  writeFileSync(main, source.join("\n"));
  for (const module of [ts.ModuleKind.CommonJS, ts.ModuleKind.Node16]) {
    const program = ts.createProgram([main], { ...options, module });
    assert.deepEqual(program.getSemanticDiagnostics(program.getSourceFile(main)).map((d) => d.messageText), []);
  }
});
