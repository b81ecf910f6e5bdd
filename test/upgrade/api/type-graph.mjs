import { createRequire } from 'node:module';
import { join } from 'node:path';
import { packageEntries } from '../release.mjs';

const ts = createRequire(import.meta.url)('typescript');

/**
 * The types that a source tree exports. A position in the API is an array of types, because unions and overloads are
 * flattened. A step leads from one position to the next: a member name, `(0)` for a parameter, or `()` for the result.
 */
export class TypeGraph {
  #program;
  #checker;

  constructor(root) {
    this.entries = packageEntries(root);
    this.#program = ts.createProgram([...this.entries.values()], {
      target: ts.ScriptTarget.ES2023,
      lib: ['lib.es2023.d.ts', 'lib.esnext.disposable.d.ts'],
      module: ts.ModuleKind.NodeNext,
      strict: true,
      types: ['node'],
      typeRoots: [join(root, 'node_modules/@types')],
      paths: Object.fromEntries([...this.entries].map(([name, file]) => [name, [file]])),
    });
    this.#checker = this.#program.getTypeChecker();
  }

  /** The exports of an entry, keyed `type Name` or `value Name`. A class has both keys. */
  exportsOf(entry) {
    const checker = this.#checker;
    const found = new Map();
    const file = this.entries.has(entry) && this.#program.getSourceFile(this.entries.get(entry));
    if (!file) return found;
    for (const alias of checker.getExportsOfModule(checker.getSymbolAtLocation(file))) {
      const symbol = alias.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(alias) : alias;
      if (checker.isUnknownSymbol(symbol)) continue;
      if (symbol.flags & ts.SymbolFlags.Type) {
        found.set(`type ${alias.name}`, { symbol, type: checker.getDeclaredTypeOfSymbol(symbol) });
      }
      if (symbol.flags & ts.SymbolFlags.Value && !alias.declarations?.every(ts.isTypeOnlyImportOrExportDeclaration)) {
        found.set(`value ${alias.name}`, { symbol, type: checker.getTypeOfSymbol(symbol) });
      }
    }
    return found;
  }

  /** Splits unions and unwraps arrays and promises. Types for which `isOpaque` holds are dropped. */
  flatten(type, isOpaque = () => false, seen = new Set()) {
    if (seen.has(type) || isOpaque(type)) return [];
    seen.add(type);
    const isWrapper = this.#checker.isArrayType(type) || type.symbol?.name === 'Promise';
    const inner = type.isUnion() ? type.types : isWrapper ? this.#checker.getTypeArguments(type) : undefined;
    return inner?.flatMap((member) => this.flatten(member, isOpaque, seen)) ?? [type];
  }

  step(types, step, isOpaque) {
    return types.flatMap((type) => this.#targets(type, step)).flatMap((type) => this.flatten(type, isOpaque));
  }

  /** The public members that this repository declares, and whether every alternative requires each. */
  members(types) {
    const alternatives = types.map((type) => this.#properties(type)).filter(({ length }) => length > 0);
    const isRequired = (name) =>
      alternatives.every((all) => all.some((one) => one.name === name && !(one.flags & ts.SymbolFlags.Optional)));
    return new Map(alternatives.flat().map(({ name }) => [name, isRequired(name)]));
  }

  literals(types) {
    return [...new Set(types.filter((type) => type.isStringLiteral()).map(({ value }) => value))];
  }

  /** The fewest and the most parameters over all overloads; undefined if the position is not callable. */
  arity(types) {
    const signatures = types.flatMap((type) => this.#signatures(type));
    if (signatures.length === 0) return undefined;
    return {
      min: Math.min(...signatures.map(({ minArgumentCount }) => minArgumentCount)),
      max: Math.max(...signatures.map(({ parameters }) => parameters.length)),
    };
  }

  #targets(type, step) {
    if (step === '()') return this.#signatures(type).map((signature) => signature.getReturnType());
    const symbols = step.startsWith('(')
      ? this.#signatures(type).flatMap(({ parameters }) => parameters[Number(step.slice(1, -1))] ?? [])
      : this.#properties(type).filter(({ name }) => name === step);
    return symbols.map((symbol) => this.#checker.getTypeOfSymbol(symbol));
  }

  #signatures(type) {
    return [...type.getCallSignatures(), ...type.getConstructSignatures()].filter(
      ({ declaration }) => declaration === undefined || isPublic(declaration),
    );
  }

  #properties(type) {
    if (!(type.flags & (ts.TypeFlags.Object | ts.TypeFlags.Intersection))) return [];
    return type.getProperties().filter(({ name, declarations }) => {
      // The compiler names symbol-keyed members `__@name@id`, and the id differs between programs.
      if (name === 'prototype' || /^(#|__[#@])/.test(name)) return false;
      return declarations === undefined || declarations.some(isPublic);
    });
  }
}

function isPublic(declaration) {
  const isPrivate = ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.Private;
  return !isPrivate && !declaration.getSourceFile().fileName.includes('/node_modules/');
}
