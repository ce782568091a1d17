// Calls the playground's binary for wasm_test.go: node run.mjs LOADER BINARY
// Standard input is a list of calls, each a function's name and its arguments. Standard output lists their results.

import { readFileSync } from "node:fs";
import { pathToFileURL } from "node:url";
import { gunzipSync } from "node:zlib";

const [loader, binary] = process.argv.slice(2);
await import(pathToFileURL(loader));
const go = new Go();
const bytes = readFileSync(binary);
const { instance } = await WebAssembly.instantiate(binary.endsWith(".gz") ? gunzipSync(bytes) : bytes, go.importObject);
go.run(instance);

const results = JSON.parse(readFileSync(0)).map(([name, ...args]) => {
	if (!balsa[name]) throw new Error(`${binary} has no function ${name}`);
	const result = balsa[name](...args);
	if (result.startsWith('{"error":')) throw new Error(`${name}: ${result}`);
	return result;
});
// An earlier exit would truncate the output to a pipe.
process.stdout.write(`[${results}]`, () => process.exit(0));
