async function s(n){let t=[],e;do{let{items:i,next:r}=await n(e);t.push(...i??[]),e=r}while(e);return t}export{s as a};
