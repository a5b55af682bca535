// The package as a compiler sees it.

import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { test } from "node:test";
import * as coxswain from "coxswain";
import * as ts from "typescript/sync";
import { shared } from "./cluster.js";

const options = { strict: true, skipLibCheck: true, target: ts.ScriptTarget.ES2022, lib: ["lib.es2022.d.ts"], types: [] };

test("released names exist", () => {
  using compiler = new ts.API();
  const index = resolve("dist/index.d.ts");
  const program = compiler.createProgram([index], { ...options, module: ts.ModuleKind.CommonJS });
  const { checker } = program.getProject();
  const root = checker.getSymbolAtLocation(program.getSourceFile(index)!)!;
  const member = (owner: ts.Symbol | undefined, name: string) => {
    if (!owner) return undefined;
    const symbol = owner.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(owner) : owner;
    if (symbol.flags & ts.SymbolFlags.ValueModule) return checker.getMemberInModuleExports(symbol, name);
    return checker.getPropertyOfType(checker.getDeclaredTypeOfSymbol(symbol), name);
  };
  for (const name of shared("released.json").typescript as string[]) {
    assert.ok(name.split(".").reduce(member, root), name);
    if (/^((?!Job)\w+Error|Client|Hold|Item|Registration|op)$/.test(name)) assert.ok(name in coxswain, `import { ${name} }`);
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
  using compiler = new ts.API();
  for (const module of [ts.ModuleKind.CommonJS, ts.ModuleKind.Node16]) {
    const program = compiler.createProgram([main], { ...options, module });
    assert.deepEqual(program.getSemanticDiagnostics(main).map((d) => d.text), []);
  }
});
