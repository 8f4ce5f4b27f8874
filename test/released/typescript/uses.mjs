// Generates uses of every export of a release. Each use is one line of TypeScript, which needs no other use.
// Not all of them are right: the release's own declarations decide which ones count.

import { ts } from './declarations.mjs';

export const SAMPLES = [
  "import { z } from 'zod';",
  'interface Item { name: string; n: number; owner?: string; tags: string[]; lines: { n: number }[]; at: { city: string } }',
  'interface DatedItem { id: number; name: string; owner: string | null; due: Date }',
  'declare const model: z.ZodObject<{ name: z.ZodString; n: z.ZodDefault<z.ZodNumber>; due: z.ZodDate }>;',
  'declare function some<T>(): T;',
];
const DOCUMENTS = ['Item', 'DatedItem', 'Record<string, any>'];

/** The type argument for a constraint. Any other constraint is its own argument. */
const ARGUMENTS = [
  [/^TimeModel/, 'z.ZodDate'],
  [/^(Model)?Field</, "'name'"],
  [/^Model\b/, 'typeof model'],
  [/^Expand$/, '{ owner: Collection<Item> }'],
  [/Grouping/, "{ by: 'name' }"],
  [/^Plans/, '[Planned<Item>]'],
];

const angled = (list) => (list.length ? `<${list.join(', ')}>` : '');
const namesOf = (nodes) => nodes.map((node) => node.name.text);
const argumentsOf = (parameters) => parameters.map((each) => (each.dotDotDotToken ? '...' : '') + each.name.text);
const typeParametersOf = (node) => [...(node?.typeParameters ?? [])];
const typeOf = (node) => node.name.text + angled(namesOf(typeParametersOf(node)));
const isMethod = (node) => ts.isMethodSignature(node) || ts.isMethodDeclaration(node);

/** Returns a list of `{ subject, kind, code }`. The subject is an export, or a member such as `Collection.get`. */
export function generateUses(declarations) {
  const generator = new Generator(declarations);
  for (const { name, nodes } of declarations.exports) generator.addExport(name, nodes);
  return [...generator.uses.values()];
}

class Generator {
  uses = new Map();

  constructor(declarations) {
    this.declarations = declarations;
    this.text = (node) => declarations.text(node);
  }

  add(subject, kind, code) {
    this.uses.set(code, { subject, kind, code });
  }

  /** Adds the code with an alias in place of each type parameter. To save time, only two kinds try all documents. */
  addWithSamples(subject, kind, typeParameters, code) {
    for (const document of kind === 'call' || kind === 'build' ? DOCUMENTS : ['Item']) {
      const aliases = typeParameters.map(({ name, constraint }) => {
        const bound = constraint ? this.text(constraint) : 'object';
        const argument = bound === 'object' ? document : ARGUMENTS.find(([pattern]) => pattern.test(bound))?.[1];
        return `type ${name.text} = ${argument ?? bound}; `;
      });
      this.add(subject, kind, aliases.join('') + code);
    }
  }

  addExport(name, nodes) {
    const [node] = nodes;
    if (name === 'default') {
      this.add(name, 'import', `const same: typeof ${node.name.text} = Default${node.name.text};`);
    } else if (ts.isFunctionDeclaration(node)) {
      for (const signature of nodes) {
        this.addCalls(name, name, signature);
        this.add(name, 'stub', `declare function own${this.signature(signature)}; const stub: typeof ${name} = own;`);
      }
    } else if (ts.isTypeAliasDeclaration(node)) {
      this.addType(node, `type Own = ${this.text(node.type)};`);
    } else if (node.members) {
      this.addMembers(node);
    } else {
      throw new Error(`The export ${name} is of a new kind. Teach uses.mjs to use it.`);
    }
  }

  /** `own` declares the type Own, which spells out what the release's type means. */
  addType(node, own) {
    const [name, parameters, type] = [node.name.text, typeParametersOf(node), typeOf(node)];
    const add = (kind, code) => this.addWithSamples(name, kind, parameters, code);
    add('instantiate', `type All = ${type}; type Few = ${name}${angled(namesOf(parameters.filter((each) => !each.default)))};`);
    if (!own) return;
    add('build', `${own} const value: ${type} = some<Own>();`);
    // An assignment alone would not notice that an optional field is gone.
    add('name the fields', `${own} const key: keyof ${type} = some<keyof Own>();`);
    if (this.declarations.isResult(node)) add('read', `${own} const value: Own = some<${type}>();`);
  }

  addMembers(owner) {
    const [name, parameters, type] = [owner.name.text, typeParametersOf(owner), typeOf(owner)];
    const clauses = owner.heritageClauses ?? [];
    const isData = ts.isInterfaceDeclaration(owner) && !owner.members.some(isMethod);
    const own = `interface Own ${clauses.map(this.text).join(' ')} { ${owner.members.map(this.text).join(' ')} }`;
    this.addType(owner, isData && own);
    const keys = this.declarations.memberNames(owner).filter((key) => !key.startsWith('__')).map((key) => `'${key}'`);
    this.addWithSamples(name, 'name the members', parameters, `const keys: (keyof ${type})[] = [${keys.join(', ')}];`);
    if (ts.isClassDeclaration(owner)) this.add(name, 'extend', `export class Own extends ${name} {}`);
    for (const base of clauses.flatMap((clause) => [...clause.types])) {
      this.addWithSamples(name, 'pass as its base', parameters, `const base: ${this.text(base)} = some<${type}>();`);
    }

    for (const member of owner.members) {
      const subject = `${name}.${member.name?.text}`;
      if (ts.isConstructorDeclaration(member)) {
        this.addCalls(`new ${name}`, `new ${name}`, member);
      } else if (isMethod(member)) {
        this.addCalls(subject, `self.${member.name.text}`, member, owner);
        this.addReplacements(subject, member, owner);
      } else if (member.name?.text) {
        this.addProperty(subject, member, owner);
      }
    }
  }

  addProperty(subject, member, owner) {
    const add = (kind, code) => this.addWithSamples(subject, kind, typeParametersOf(owner), code);
    const [property, type] = [`some<${typeOf(owner)}>()['${member.name.text}']`, `(${this.text(member.type)})`];
    add('set', `${property} = some<${type}>();`);
    add('stub', `const stub: Pick<${typeOf(owner)}, '${member.name.text}'> = some<{ ${this.text(member)} }>();`);
    if (this.declarations.isResult(owner)) {
      add('read', `const value: ${type}${member.questionToken ? ' | undefined' : ''} = ${property};`);
    }
  }

  signature(node, typeParameters = typeParametersOf(node)) {
    return `${angled(typeParameters.map(this.text))}(${node.parameters.map(this.text).join(', ')}): ${this.text(node.type)}`;
  }

  /** Calls one overload: with all or only the required arguments, and with inferred or written type arguments. */
  addCalls(subject, callee, node, owner) {
    const own = typeParametersOf(node);
    const generics = [...typeParametersOf(owner), ...own];
    const self = owner ? [`self: ${typeOf(owner)}`] : [];
    const result = node.type ? this.text(node.type).replace(/^this$/, 'typeof self') : 'object';
    const add = (kind, code) => this.addWithSamples(subject, kind, generics, code);
    const declared = angled(generics.map((each) => each.name.text + (each.constraint ? ` extends ${this.text(each.constraint)}` : '')));
    const typeArguments = ['', angled(namesOf(own.slice(0, 1))), angled(namesOf(own))];

    for (const given of [node.parameters, node.parameters.filter((each) => !each.questionToken)]) {
      const parameters = [...self, ...given.map(this.text)].join(', ');
      const values = argumentsOf(given).join(', ');
      for (const call of typeArguments.map((types) => `${callee}${types}(${values})`)) {
        add('call', `function use(${parameters}): ${result} { const got = ${call}; return got; }`);
        this.add(subject, 'wrap', `function wrap${declared}(${parameters}): ${result} { return ${call}; }`);
      }
    }
    const parameters = [...self, ...node.parameters.map(this.text)].join(', ');
    const call = `${callee}(${argumentsOf(node.parameters).join(', ')})`;
    add('export the result', `export const use = (${parameters}) => ${call};`);
    for (const types of node.type ? typeArguments : []) {
      const method = `typeof ${callee}${types}`;
      add('instantiate', `function use(${self}): ${result} { return some<ReturnType<${method}>>(); }`);
      add('forward', `function use(${[...self, `...all: Parameters<${method}>`]}) { ${callee}${types}(...all); }`);
    }

    for (const [index, parameter] of node.parameters.entries()) {
      const useWith = (value) => {
        const values = argumentsOf(node.parameters).map((name, at) => (at === index ? value : name));
        return `function use(${parameters}): ${result} { const got = ${callee}(${values.join(', ')}); return got; }`;
      };
      // An argument of the type `any` may choose a new overload.
      add('pass any', useWith('some<any>()'));
      // Only a literal is checked for unknown fields, so this notices a removed option of a type without a name.
      const options = this.declarations.optionNames(parameter).map((option) => `'${option}': some<never>()`);
      if (options.length) add('pass the options', useWith(`{ ...${parameter.name.text}!, ${options.join(', ')} }`));
    }
  }

  /** Puts the program's own method in place of the client's: with this overload alone, and with all of them. */
  addReplacements(subject, node, owner) {
    const [name, type, outer] = [node.name.text, typeOf(owner), typeParametersOf(owner)];
    const add = (kind, code) => this.addWithSamples(subject, kind, outer, code);
    const stub = `const stub: Pick<${type}, '${name}'>`;
    const values = argumentsOf(node.parameters).join(', ');
    for (const overloads of [[node], owner.members.filter((each) => each.name?.text === name)]) {
      const methods = overloads.map((each) => `${name}${this.signature(each)};`).join(' ');
      add('stub', `${stub} = some<{ ${methods} }>();`);
      if (ts.isClassDeclaration(owner)) add('override', `declare class Own extends ${type} { ${methods} }`);
    }
    const generics = [...outer, ...typeParametersOf(node)];
    this.addWithSamples(subject, 'stub for one type', generics, `${stub} = some<{ ${name}${this.signature(node, [])} }>();`);
    add('export the method', `export const method = some<${type}>().${name};`);
    add('delegate', `${stub} = { ${name}: (${values}) => some<${type}>().${name}(${values}) };`);
  }
}
