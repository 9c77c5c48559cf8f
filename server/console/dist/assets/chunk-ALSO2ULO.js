async function s(i){let t=[],e;do{let{items:n,next:r}=await i(e);t.push(...n),e=r}while(e);return t}export{s as a};
