// Lists the pages whose title matches first, and then the sections that contain the query word for word.
// The index splits text into words, so a search for a flag or an error message would otherwise rank its
// section among many others.
const searchWords = elasticlunr.Index.prototype.search;

// Returns the results that begin a page whose title has every word of the query. The earlier the title has
// the first word, the better. Other ties follow the navigation, which lists guides before references.
function titleMatches(index, query, results) {
  const wordsOf = (text) => index.pipeline.run(elasticlunr.tokenizer(text));
  const titleOf = (result) => wordsOf(index.documentStore.getDoc(result.ref).title);
  const pageOf = (ref) => index.documentStore.getDoc(ref)?.breadcrumbs.split(' » ')[0];
  const words = wordsOf(query);
  const position = (result) => titleOf(result).indexOf(words[0]);
  return results
    .filter((result) => pageOf(result.ref) !== pageOf(result.ref - 1))
    .filter((result) => words.every((word) => titleOf(result).includes(word)))
    .sort((a, b) => position(a) - position(b) || a.ref - b.ref);
}

elasticlunr.Index.prototype.search = function (query, options) {
  const phrase = query.trim().toLowerCase();
  const hasPhrase = (result) => {
    const section = this.documentStore.getDoc(result.ref);
    return `${section.title} ${section.body}`.toLowerCase().includes(phrase);
  };
  const results = searchWords.call(this, query, options);
  return [...new Set([...titleMatches(this, query, results), ...results.filter(hasPhrase), ...results])];
};
