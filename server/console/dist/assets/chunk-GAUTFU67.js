function t(r,[e,n]){return r<e?n:r>n?e:r}export{t as a};
