// Lists the sections that contain the query word for word first. The index splits text into words,
// so a search for a flag or an error message would otherwise rank its section among many others.
const searchWords = elasticlunr.Index.prototype.search;

elasticlunr.Index.prototype.search = function (query, options) {
  const phrase = query.trim().toLowerCase();
  const hasPhrase = (result) => {
    const section = this.documentStore.getDoc(result.ref);
    return `${section.title} ${section.body}`.toLowerCase().includes(phrase);
  };
  const results = searchWords.call(this, query, options);
  return [...results.filter(hasPhrase), ...results.filter((result) => !hasPhrase(result))];
};
