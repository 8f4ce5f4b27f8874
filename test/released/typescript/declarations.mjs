// Reads the declarations of an installed package with the compiler's API.

import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';

// The API is that of TypeScript 5. The later version of the other tests compiles the programs, since it is much faster.
export const ts = createRequire(new URL('../../clients/generated/', import.meta.url))('typescript');

const isType = (node) => ts.isTypeAliasDeclaration(node) || ts.isInterfaceDeclaration(node);
const hasSymbolKey = (node) => ts.isComputedPropertyName(node) || Boolean(ts.forEachChild(node, hasSymbolKey));
const printer = ts.createPrinter({ removeComments: true });

export class Declarations {
  /** Each export, as `{ entry, name, nodes }`. An overloaded function has several nodes. */
  exports = [];
  #checker;
  #files;
  #results = new Set();

  constructor(folder) {
    const { version, exports } = JSON.parse(readFileSync(join(folder, 'package.json')));
    this.version = version;
    const entries = Object.entries(exports).map(([path, { types }]) => [join('coracle', path), join(folder, types)]);
    // Other packages stay unread: they are large, and the programs only repeat their names.
    const options = { noResolve: true, lib: ['lib.es5.d.ts'], types: [], strict: true };
    const paths = ts.sys.readDirectory(folder, ['.d.ts']);
    const program = ts.createProgram(paths, options);
    this.#checker = program.getTypeChecker();
    this.#files = paths.map((path) => program.getSourceFile(path));
    for (const [entry, path] of entries) {
      const module = this.#checker.getSymbolAtLocation(program.getSourceFile(path));
      for (const symbol of this.#checker.getExportsOfModule(module)) {
        this.exports.push({ entry, name: symbol.name, nodes: this.#nodesOf(symbol) });
      }
    }
    this.#findResults();
  }

  #nodesOf(symbol) {
    return (symbol?.flags & ts.SymbolFlags.Alias ? this.#checker.getAliasedSymbol(symbol) : symbol)?.declarations ?? [];
  }

  /** Returns the statement of the package that declares this identifier, if there is one. */
  #statementOf(identifier) {
    return this.#nodesOf(this.#checker.getSymbolAtLocation(identifier)).find((node) => this.#files.includes(node.parent));
  }

  #isPrivate(node) {
    return isType(node) && !this.exports.some(({ nodes }) => nodes.includes(node));
  }

  /** Two files may have private types of one name. */
  #nameOfCopy(node) {
    return `${node.name.text}_${this.#files.indexOf(node.parent)}`;
  }

  /** Follows the types from the classes and functions. A parameter reverses the direction in which values flow. */
  #findResults() {
    const inputs = new Set();
    const visit = (node, isResult) => {
      const seen = isResult ? this.#results : inputs;
      if (!node || seen.has(node) || ts.isTypeParameterDeclaration(node)) return;
      seen.add(node);
      // Users pass the client's own objects back to it, which gives their methods no other direction.
      if (!isResult && (ts.isMethodSignature(node) || ts.isClassDeclaration(node))) return;
      if (ts.isIdentifier(node)) visit(this.#statementOf(node), isResult);
      // A type argument or an indexed type need not be a part of the value, but counting it only adds uses.
      ts.forEachChild(node, (child) => visit(child, ts.isParameter(node) ? !isResult : isResult));
    };
    for (const node of this.exports.flatMap(({ nodes }) => nodes)) {
      if (!isType(node)) visit(node, true);
    }
  }

  /** Tells whether the client hands values of this type to the program. */
  isResult(node) {
    return this.#results.has(node);
  }

  /** The names of all members, with the inherited ones. */
  memberNames(node) {
    return this.#checker.getTypeAtLocation(node).getProperties().map(({ name }) => name);
  }

  /** The names of the optional fields of a parameter. */
  optionNames(parameter) {
    const fields = this.#checker.getTypeAtLocation(parameter.type).getProperties();
    return fields.filter(({ flags }) => flags & ts.SymbolFlags.Optional).map(({ name }) => name);
  }

  /** Returns the source of a node in one line. It names the copies of private types. */
  text(node) {
    const rename = (context) => function visit(inner) {
      return copyOf(inner) ?? ts.visitEachChild(inner, visit, context);
    };
    const copyOf = (inner) => {
      const statement = ts.isIdentifier(inner) && this.#statementOf(inner);
      return statement && this.#isPrivate(statement) ? ts.factory.createIdentifier(this.#nameOfCopy(statement)) : null;
    };
    const [renamed] = ts.transform(node, [rename]).transformed;
    return printer.printNode(ts.EmitHint.Unspecified, renamed, node.getSourceFile()).replace(/\s+/g, ' ');
  }

  /** Returns the lines that a program needs to use the results of `text`. */
  preamble() {
    const imports = this.exports.map(({ entry, name, nodes }) => {
      const local = name === 'default' ? `default as Default${nodes[0].name.text}` : name;
      return `import { ${isType(nodes[0]) ? 'type ' : ''}${local} } from '${entry}';`;
    });
    const statements = this.#files.flatMap((file) => [...file.statements]);
    const foreign = statements.filter((node) => ts.isImportDeclaration(node) && node.moduleSpecifier.text[0] !== '.');
    const copies = statements.filter((node) => this.#isPrivate(node)).map((node) => this.#copy(node));
    return [...imports, ...foreign.map((node) => node.getText()), ...copies].join('\n').split('\n');
  }

  /** A user must spell out a private type, so the program keeps the release's meaning of it. */
  #copy(node) {
    const name = this.#nameOfCopy(node);
    // This idiom only steers inference. A user writes the plain type.
    if (/^\[(\w+)\]\[\1 extends/.test(node.type?.getText() ?? '')) return `type ${name}<T> = T;`;
    if (!hasSymbolKey(node)) return this.text(node);
    // A unique symbol cannot be copied. Such a type stands for the values that the client makes, or else for `any`.
    if (!(ts.getCombinedModifierFlags(node) & ts.ModifierFlags.Export)) return `type ${name} = any;`;
    const path = node.parent.fileName.replace(/.*\/node_modules\/(.*)\.d\.ts/, './node_modules/$1.js');
    return `import type { ${node.name.text} as ${name} } from '${path}';`;
  }
}
