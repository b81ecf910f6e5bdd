import ts from 'typescript';

/** What an editor shows for each name in `files` that is declared under the folder `library`. */
export function hoversOf(files: string[], library: string): { name: string; text: string }[] {
  const service = ts.createLanguageService({
    ...ts.sys,
    useCaseSensitiveFileNames: () => ts.sys.useCaseSensitiveFileNames,
    getCompilationSettings: () => ({ module: ts.ModuleKind.NodeNext, strict: true, experimentalDecorators: true }),
    getDefaultLibFileName: ts.getDefaultLibFilePath,
    getScriptFileNames: () => files,
    getScriptVersion: () => '1',
    getScriptSnapshot: (path) => ts.ScriptSnapshot.fromString(ts.sys.readFile(path) ?? ''),
  });
  const hovers: { name: string; text: string }[] = [];
  for (const file of files) {
    const visit = (node: ts.Node): void => {
      ts.forEachChild(node, visit);
      // A shorthand property shows the user's own variable.
      if (!ts.isIdentifier(node) || ts.isShorthandPropertyAssignment(node.parent)) return;
      const definitions = service.getDefinitionAtPosition(file, node.getStart());
      if (!definitions?.some(({ fileName }) => fileName.includes(library))) return;
      const hover = service.getQuickInfoAtPosition(file, node.getStart());
      hovers.push({ name: node.text, text: ts.displayPartsToString(hover?.documentation) });
    };
    visit(service.getProgram()!.getSourceFile(file)!);
  }
  service.dispose();
  return hovers;
}
